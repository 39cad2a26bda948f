apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dunlin
spec:
  serviceName: dunlin-nodes
  podManagementPolicy: Parallel         # a pod on an unavailable machine does not block the others
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: dunlin}
  template:
    metadata:
      labels: {app.kubernetes.io/name: dunlin}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false         # else variables such as DUNLIN_PORT are taken for configuration
      terminationGracePeriodSeconds: 45 # more than preStop, node.drain_s and 10 s for the rules together
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: dunlin
        image: dunlin
        args: [serve, --watch, --config, /etc/dunlin/dunlin.yaml]
        env:
        - name: DUNLIN_NODE_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: DUNLIN_NODE_REACTORS    # threads that serve clients: one for each requested core
          valueFrom: {resourceFieldRef: {resource: requests.cpu}}
        ports:
        - {name: mqtt, containerPort: 1883}
        - {name: health, containerPort: 8081}
        resources:
          requests: {cpu: "1", memory: 1Gi}
          limits: {memory: 1Gi}         # the node keeps its queues within a part of it
        startupProbe:                   # reading or repairing a full volume takes time
          httpGet: {path: /healthz, port: health}
          periodSeconds: 1
          failureThreshold: 3600
        livenessProbe:                  # fails when the process hangs, never because of load
          httpGet: {path: /healthz, port: health}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:                 # fails while the node joins or drains
          httpGet: {path: /readyz, port: health}
          periodSeconds: 1
          timeoutSeconds: 3
          failureThreshold: 2
        lifecycle:
          preStop:                      # until no new client is sent to this pod any more
            sleep: {seconds: 2}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: config, mountPath: /etc/dunlin}
        - {name: data, mountPath: /var/lib/dunlin}
      volumes:
      - name: config
        configMap: {name: dunlin}
  volumeClaimTemplates:                 # sessions, retained messages, spools of the rules
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 20Gi}}
