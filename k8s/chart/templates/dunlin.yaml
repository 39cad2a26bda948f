# Made by k8s/chart.py from the manifests in k8s, whose sum is 280c273afdf3e928.
{{- include "dunlin.require" (list .Values "autoscaler" "cluster") }}
{{- include "dunlin.require" (list .Values "client-address" "cluster") }}
{{- include "dunlin.require" (list .Values "postgresql" "cluster") }}
{{- include "dunlin.require" (list .Values "postgresql-password" "cluster") }}
{{- include "dunlin.require" (list .Values "postgresql-password" "postgresql") }}
{{- include "dunlin.require" (list .Values "postgresql-tls" "cluster") }}
{{- include "dunlin.require" (list .Values "postgresql-tls" "postgresql") }}
{{- include "dunlin.require" (list .Values "proxy-protocol" "tls") }}
{{- include "dunlin.require" (list .Values "tls-only" "tls") }}
{{- include "dunlin.objects" . }}
{{- define "dunlin.manifests" }}
{{- $name := include "dunlin.name" . }}
---
apiVersion: v1
data:
  dunlin.yaml: {{ mustMergeOverwrite (fromYaml "# The configuration of every node. The nodes read it again when it changes, about a minute after `kubectl apply`.\n# tools/dunlin.sample.yaml explains all keys. The manifests set some more in the environment (DUNLIN_...), which wins.\nnode: {data_dir: /var/lib/dunlin}\nlisteners:\n- {name: tcp, transport: tcp, address: \"0.0.0.0:1883\"}\nhttp:\n  address: \"127.0.0.1:8080\"           # the API is for commands in the pod\n  health_address: \"0.0.0.0:8081\"      # for probes and Prometheus\nlog: {format: json}\n") .Values.configuration | toYaml | toJson }}
kind: ConfigMap
metadata:
  name: {{ $name }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  ports:
  {{- if not (has "tls-only" .Values.components) }}
  - name: mqtt
    port: 1883
    targetPort: mqtt
  {{- end }}
  {{- if has "tls" .Values.components }}
  - name: mqtts
    port: 8883
    targetPort: mqtts
  {{- end }}
  {{- if has "websocket" .Values.components }}
  - name: websocket
    port: 8083
    targetPort: websocket
  {{- end }}
  selector:
    app.kubernetes.io/name: {{ $name }}
  {{- if has "load-balancer" .Values.components }}
  externalTrafficPolicy: Local
  type: LoadBalancer
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
spec:
  clusterIP: None
  ports:
  - name: cluster
    port: 7946
  - name: health
    port: 8081
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $name }}
---
apiVersion: apps/v1
kind: {{ if has "postgresql" .Values.components }}Deployment{{ else }}StatefulSet{{ end }}
metadata:
  name: {{ $name }}
spec:
  {{- if not (has "postgresql" .Values.components) }}
  podManagementPolicy: Parallel
  {{- end }}
  replicas: {{ include "dunlin.replicas" . }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  {{- if not (has "postgresql" .Values.components) }}
  serviceName: {{ $name }}-nodes
  {{- end }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ $name }}
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - serve
        - --watch
        - --config
        - /etc/dunlin/dunlin.yaml
        env:
        - name: DUNLIN_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: DUNLIN_NODE_REACTORS
          valueFrom:
            resourceFieldRef:
              resource: requests.cpu
        {{- if has "access" .Values.components }}
        - name: DUNLIN_ACCESS
          valueFrom:
            secretKeyRef:
              key: access.yaml
              name: {{ $name }}-access
        {{- end }}
        {{- if has "cluster" .Values.components }}
        - name: DUNLIN_CLUSTER_LISTEN
          value: 0.0.0.0:7946
        - name: DUNLIN_CLUSTER_SEEDS_0
          value: {{ $name }}-nodes:7946
        - name: DUNLIN_CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: secret
              name: {{ $name }}-cluster
        - name: DUNLIN_CLUSTER_ACCEPTED_SECRET
          valueFrom:
            secretKeyRef:
              key: accepted-secret
              name: {{ $name }}-cluster
              optional: true
        {{- end }}
        {{- if has "client-address" .Values.components }}
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: DUNLIN_CLUSTER_CLIENT_ADDRESS
          value: $(POD_IP):1883
        {{- end }}
        {{- if has "postgresql" .Values.components }}
        - name: DUNLIN_STORE_SESSIONS
          value: postgresql
        - name: DUNLIN_STORE_POSTGRESQL_URL
          valueFrom:
            secretKeyRef:
              key: {{ (.Values.postgresql).secretKey | default "url" | quote }}
              name: {{ (.Values.postgresql).secretName | default (print $name "-postgresql") | quote }}
        {{- end }}
        {{- if has "postgresql-password" .Values.components }}
        - name: DUNLIN_STORE_POSTGRESQL_PASSWORD_FILE
          value: /etc/dunlin-postgresql/password
        {{- end }}
        {{- if has "postgresql-tls" .Values.components }}
        - name: PGSSLMODE
          value: {{ (.Values.postgresql).sslmode | default "verify-full" }}
        - name: PGSSLROOTCERT
          value: /etc/dunlin-postgresql-ca/ca.crt
        {{- end }}
        {{- if has "proxy-protocol" .Values.components }}
        - name: DUNLIN_LISTENERS_BALANCER_TRANSPORT
          value: tls
        - name: DUNLIN_LISTENERS_BALANCER_ADDRESS
          value: 0.0.0.0:8884
        - name: DUNLIN_LISTENERS_BALANCER_PROXY_PROTOCOL
          value: 'on'
        - name: DUNLIN_LISTENERS_BALANCER_TLS_CERTIFICATE
          value: /etc/dunlin-tls/tls.crt
        - name: DUNLIN_LISTENERS_BALANCER_TLS_KEY
          value: /etc/dunlin-tls/tls.key
        {{- end }}
        {{- if has "tls" .Values.components }}
        - name: DUNLIN_CLUSTER_TLS_CERTIFICATE
          value: /etc/dunlin-tls/tls.crt
        - name: DUNLIN_CLUSTER_TLS_KEY
          value: /etc/dunlin-tls/tls.key
        - name: DUNLIN_CLUSTER_TLS_CA
          value: /etc/dunlin-tls/ca.crt
        - name: DUNLIN_LISTENERS_TLS_TRANSPORT
          value: tls
        - name: DUNLIN_LISTENERS_TLS_ADDRESS
          value: 0.0.0.0:8883
        - name: DUNLIN_LISTENERS_TLS_TLS_CERTIFICATE
          value: /etc/dunlin-tls/tls.crt
        - name: DUNLIN_LISTENERS_TLS_TLS_KEY
          value: /etc/dunlin-tls/tls.key
        {{- end }}
        {{- if has "rocketmq" .Values.components }}
        - name: DUNLIN_ROCKETMQ_ENDPOINT
          value: rocketmq-proxy:8081
        {{- end }}
        {{- if has "tls-only" .Values.components }}
        - name: DUNLIN_LISTENERS_TCP_ADDRESS
          value: 127.0.0.1:1883
        {{- end }}
        {{- if has "tls-optional" .Values.components }}
        - name: DUNLIN_CLUSTER_TLS_REQUIRED
          value: 'false'
        {{- end }}
        {{- if has "websocket" .Values.components }}
        - name: DUNLIN_LISTENERS_WEBSOCKET_TRANSPORT
          value: websocket
        - name: DUNLIN_LISTENERS_WEBSOCKET_ADDRESS
          value: 0.0.0.0:8083
        {{- end }}
        image: {{ include "dunlin.image" (list .Values.image "dunlin:1.0.0") | quote }}
        lifecycle:
          preStop:
            sleep:
              seconds: 2
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
        name: "dunlin"
        ports:
        - containerPort: 1883
          name: mqtt
        - containerPort: 8081
          name: health
        {{- if has "cluster" .Values.components }}
        - containerPort: 7946
          name: cluster
        {{- end }}
        {{- if has "proxy-protocol" .Values.components }}
        - containerPort: 8884
          name: balancer
        {{- end }}
        {{- if has "tls" .Values.components }}
        - containerPort: 8883
          name: mqtts
        {{- end }}
        {{- if has "websocket" .Values.components }}
        - containerPort: 8083
          name: websocket
        {{- end }}
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 1
          timeoutSeconds: 3
        resources: {{ .Values.resources | default (fromYaml "limits:\n  memory: 1Gi\nrequests:\n  cpu: '1'\n  memory: 1Gi\n") | toJson }}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 3600
          httpGet:
            path: /healthz
            port: health
          periodSeconds: 1
        volumeMounts:
        - mountPath: /etc/dunlin
          name: config
        - mountPath: /var/lib/dunlin
          name: data
        {{- if has "postgresql-password" .Values.components }}
        - mountPath: /etc/dunlin-postgresql
          name: postgresql-password
        {{- end }}
        {{- if has "postgresql-tls" .Values.components }}
        - mountPath: /etc/dunlin-postgresql-ca
          name: postgresql-ca
        {{- end }}
        {{- if has "tls" .Values.components }}
        - mountPath: /etc/dunlin-tls
          name: tls
        {{- end }}
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 45
      volumes:
      - configMap:
          name: {{ $name }}
        name: config
      {{- if has "postgresql" .Values.components }}
      - emptyDir: {}
        name: data
      {{- end }}
      {{- if has "postgresql-password" .Values.components }}
      - name: postgresql-password
        secret:
          items:
          - key: {{ (.Values.postgresql).passwordKey | default "password" | quote }}
            path: password
          secretName: {{ (.Values.postgresql).passwordSecretName | default ((.Values.postgresql).secretName | default (print $name "-postgresql")) | quote }}
      {{- end }}
      {{- if has "postgresql-tls" .Values.components }}
      - name: postgresql-ca
        secret:
          items:
          - key: {{ (.Values.postgresql).caKey | default "ca.crt" | quote }}
            path: ca.crt
          secretName: {{ (.Values.postgresql).caSecretName | default (print $name "-postgresql-ca") | quote }}
      {{- end }}
      {{- if has "tls" .Values.components }}
      - name: tls
        secret:
          secretName: {{ $name }}-tls
      {{- end }}
      {{- if has "cluster" .Values.components }}
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: {{ $name }}
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        {{- if has "postgresql" .Values.components }}
        matchLabelKeys:
        - pod-template-hash
        {{- end }}
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: {{ $name }}
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        {{- if has "postgresql" .Values.components }}
        matchLabelKeys:
        - pod-template-hash
        {{- end }}
      {{- end }}
  {{- if not (has "postgresql" .Values.components) }}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: {{ .Values.storage | default "20Gi" }}
  {{- end }}
  {{- if has "postgresql" .Values.components }}
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  ingress:
  - ports:
    - port: mqtt
    {{- if has "tls" .Values.components }}
    - port: mqtts
    {{- end }}
    {{- if has "proxy-protocol" .Values.components }}
    - port: balancer
    {{- end }}
    {{- if has "websocket" .Values.components }}
    - port: websocket
    {{- end }}
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: {{ $name }}
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
    ports:
    - port: health
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  policyTypes:
  - Ingress
{{- if has "cluster" .Values.components }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
{{- end }}
{{- if has "autoscaler" .Values.components }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
spec:
  behavior:
    scaleDown:
      {{- if not (has "postgresql" .Values.components) }}
      selectPolicy: Disabled
      {{- end }}
      {{- if has "postgresql" .Values.components }}
      policies:
      - periodSeconds: 120
        type: Pods
        value: 1
      stabilizationWindowSeconds: 600
      {{- end }}
  maxReplicas: 10
  metrics:
  - resource:
      name: cpu
      target:
        averageUtilization: 70
        type: Utilization
    type: Resource
  - pods:
      metric:
        name: dunlin_connections
      target:
        averageValue: 14k
        type: AverageValue
    type: Pods
  minReplicas: 3
  scaleTargetRef:
    apiVersion: apps/v1
    kind: {{ if has "postgresql" .Values.components }}Deployment{{ else }}StatefulSet{{ end }}
    name: {{ $name }}
{{- end }}
{{- if has "cert-manager" .Values.components }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
spec:
  dnsNames:
  - {{ $name }}
  - {{ $name }}.{{ .Release.Namespace }}.svc
  - '*.{{ $name }}-nodes'
  duration: 2160h
  issuerRef:
    name: {{ $name }}-authority
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
    size: 256
  secretName: {{ $name }}-tls
  usages:
  - server auth
  - client auth
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-authority
spec:
  commonName: {{ $name }}-authority
  duration: 87600h
  isCA: true
  issuerRef:
    name: {{ $name }}-self-signed
  privateKey:
    algorithm: ECDSA
    size: 256
  secretName: {{ $name }}-authority
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-authority
spec:
  ca:
    secretName: {{ $name }}-authority
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
spec:
  selfSigned: {}
{{- end }}
{{- if has "proxy-protocol" .Values.components }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-balancer
spec:
  ports:
  - name: mqtts
    port: 8883
    targetPort: balancer
  selector:
    app.kubernetes.io/name: {{ $name }}
  type: LoadBalancer
{{- end }}
{{- if has "rocketmq" .Values.components }}
---
apiVersion: v1
data:
  broker.conf: 'brokerClusterName=DefaultCluster

  brokerName=broker-a

  brokerId=0

  brokerRole=ASYNC_MASTER

  flushDiskType=SYNC_FLUSH

  storePathRootDir=/home/rocketmq/store

  storePathCommitLog=/home/rocketmq/store/commitlog

  # Rules use the gRPC proxy, which never creates a topic: create the topics of the rules with `mqadmin updateTopic` first.

  # This setting applies only to clients of the remoting protocol.

  autoCreateTopicEnable=true

  autoCreateSubscriptionGroup=true

  '
  rmq-proxy.json: "{\n  \"rocketMQClusterName\": \"DefaultCluster\",\n  \"proxyMode\": \"CLUSTER\",\n  \"namesrvAddr\": \"rocketmq-names:9876\",\n  \"grpcServerPort\": 8081\n}\n"
kind: ConfigMap
metadata:
  name: rocketmq-fb49b65gh5
---
apiVersion: v1
kind: Service
metadata:
  name: rocketmq-broker
spec:
  clusterIP: None
  ports:
  - name: remoting
    port: 10911
  selector:
    app.kubernetes.io/name: rocketmq-broker
---
apiVersion: v1
kind: Service
metadata:
  name: rocketmq-names
spec:
  ports:
  - name: remoting
    port: 9876
  selector:
    app.kubernetes.io/name: rocketmq-names
---
apiVersion: v1
kind: Service
metadata:
  name: rocketmq-proxy
spec:
  ports:
  - name: grpc
    port: 8081
  selector:
    app.kubernetes.io/name: rocketmq-proxy
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rocketmq-names
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: rocketmq-names
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rocketmq-names
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - sh
        - mqnamesrv
        env:
        - name: JAVA_OPT_EXT
          value: -Xms256m -Xmx256m -Xmn128m
        image: apache/rocketmq:5.5.0
        name: rocketmq-names
        ports:
        - containerPort: 9876
          name: remoting
        readinessProbe:
          periodSeconds: 2
          tcpSocket:
            port: remoting
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
      enableServiceLinks: false
      securityContext:
        fsGroup: 3000
        runAsNonRoot: true
        runAsUser: 3000
        seccompProfile:
          type: RuntimeDefault
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rocketmq-proxy
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: rocketmq-proxy
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rocketmq-proxy
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - sh
        - mqproxy
        - -n
        - rocketmq-names:9876
        - -pc
        - /etc/rocketmq/rmq-proxy.json
        env:
        - name: JAVA_OPT_EXT
          value: -Xms512m -Xmx512m -Xmn256m
        image: apache/rocketmq:5.5.0
        name: rocketmq-proxy
        ports:
        - containerPort: 8081
          name: grpc
        readinessProbe:
          periodSeconds: 2
          tcpSocket:
            port: grpc
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - mountPath: /etc/rocketmq
          name: config
      enableServiceLinks: false
      securityContext:
        fsGroup: 3000
        runAsNonRoot: true
        runAsUser: 3000
        seccompProfile:
          type: RuntimeDefault
      volumes:
      - configMap:
          name: rocketmq-fb49b65gh5
        name: config
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rocketmq-broker
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: rocketmq-broker
  serviceName: rocketmq-broker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rocketmq-broker
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - sh
        - mqbroker
        - -n
        - rocketmq-names:9876
        - -c
        - /etc/rocketmq/broker.conf
        env:
        - name: JAVA_OPT_EXT
          value: -Xms1g -Xmx1g -Xmn512m -XX:MaxDirectMemorySize=1g
        image: apache/rocketmq:5.5.0
        name: rocketmq-broker
        ports:
        - containerPort: 10911
          name: remoting
        readinessProbe:
          periodSeconds: 2
          tcpSocket:
            port: remoting
        resources:
          limits:
            memory: 3Gi
          requests:
            cpu: 100m
            memory: 3Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - mountPath: /etc/rocketmq
          name: config
        - mountPath: /home/rocketmq/store
          name: data
      enableServiceLinks: false
      securityContext:
        fsGroup: 3000
        runAsNonRoot: true
        runAsUser: 3000
        seccompProfile:
          type: RuntimeDefault
      volumes:
      - configMap:
          name: rocketmq-fb49b65gh5
        name: config
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
{{- end }}
{{- end }}
