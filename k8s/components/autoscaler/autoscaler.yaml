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
      target: {type: AverageValue, averageValue: 200k}
  behavior:
    scaleDown:                # a node must first hand over its sessions: `dunlin cluster remove`
      selectPolicy: Disabled
