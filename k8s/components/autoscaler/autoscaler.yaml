apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: dunlin
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: dunlin}
  minReplicas: 3
  maxReplicas: 10
  metrics:
  - type: Resource            # needs metrics-server
    resource:
      name: cpu
      target: {type: Utilization, averageUtilization: 70}
  - type: Pods                # needs prometheus-adapter
    pods:
      metric: {name: dunlin_connections}
      # A third of the 1 GiB memory limit, at 25 KB for each TLS connection and its session. Without TLS: 89k for each GiB.
      target: {type: AverageValue, averageValue: 14k}
  behavior:
    scaleDown:                # a node must first hand over its sessions: `dunlin cluster remove`
      selectPolicy: Disabled
