# README.md has examples. Empty values default to the manifests in k8s/, from which this chart is generated.

# The parts to install: the folders of k8s/components, whose first lines explain them. A single node has none.
# The chart renders only when the values state where a cluster stores its sessions (the component postgresql, or
# configuration.store.sessions) and who may connect (the component access, or configuration.access).
components: [cluster]
replicas: 3             # with the component cluster; the autoscaler changes it by itself

# With the component postgresql. Merged into {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}.
strategy: {}
minReadySeconds: 0      # how long a rollout waits after each new pod is ready; with 45, one pod drains at a time
checkBeforeUpgrade: false       # true: a hook runs `dunlin check`, and an invalid configuration fails the upgrade

# A whole reference such as registry.example/dunlin:1.0.0, or {repository, tag, digest, pullPolicy}. tools/image.sh builds the image.
image:
imagePullSecrets: []
resources: {}           # replaces all defaults (1 core, 1 GiB); a node has a reactor for each core that it requests
storage: ""             # size of each volume, at the first installation
storageClassName: ""    # of the volumes, at the first installation; empty: the cluster's default

# Replaces "dunlin" in the names of objects, Secrets and the selector, for example by "{{ .Release.Name }}". Set it at the first
# installation only: a new name means new pods and new volumes.
fullnameOverride: ""
commonLabels: {}        # for all objects and the pods

# Keys of dunlin.yaml, which tools/dunlin.sample.yaml explains. A list replaces the whole list. The nodes reload them.
configuration: {}
restartOnConfigChange: false    # true: every change of `configuration` rolls the pods, which also applies keys that need a restart
# Additional environment variables, which replace the chart's of the same name. They can set configuration keys from a Secret:
#   - {name: DUNLIN_ACCESS_USERS_ANN_PASSWORD, valueFrom: {secretKeyRef: {name: users, key: ann}}}
environment: []

# Nodes authenticate each other with the Secret dunlin-cluster, which the chart generates once. For tools that only render the
# chart, such as Argo CD, create the Secret yourself and set this to false.
makeSecret: true

# With the component postgresql, the nodes are a Deployment without volumes.
postgresql:
  url: ""                   # without a password; empty: read from the following Secret
  secretName: ""            # empty: dunlin-postgresql
  secretKey: ""             # empty: url
  # With the component postgresql-password:
  passwordSecretName: ""    # empty: as secretName
  passwordKey: ""           # empty: password
  # With the component postgresql-tls:
  caSecretName: ""          # empty: dunlin-postgresql-ca
  caKey: ""                 # empty: ca.crt
  sslmode: ""               # empty: verify-full; verify-ca does not check the host name

# The Service for devices: dunlin, or dunlin-balancer with the component proxy-protocol.
service:
  type: ""                  # empty: as the components say; LoadBalancer and NodePort get no plaintext port by themselves
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""
  exposePorts: []           # names of plaintext or API ports to expose nevertheless, such as mqtt or websocket
serviceMetadata: {}         # annotations and labels of the same Service
# More ports to open in the container, the Service dunlin and the NetworkPolicy, for example {name: mqtt-internal, port: 1884}.
# AMQP listeners and product.address in `configuration` get theirs automatically.
ports: []

# An Ingress for MQTT over WebSocket at /mqtt. Requires the component websocket. The chart raises the idle timeouts of
# ingress-nginx; give another controller a timeout above your clients' keep-alive.
ingress:
  enabled: false
  host: ""
  className: ""
  annotations: {}
  tls: true
  tlsSecretName: ""         # empty: dunlin-ingress-tls

# The Service dunlin-api, for the HTTP API and the console on port 8080. Requires configuration.http.keys.
api:
  enabled: false
  keysSecretName: ""        # a Secret to mount at /etc/dunlin-api-keys, for the keys' secret_file
  service:
    type: ""                # empty: ClusterIP
    annotations: {}
    loadBalancerClass: ""
    loadBalancerSourceRanges: []
    externalTrafficPolicy: ""
  ingress:
    enabled: false
    host: ""
    className: ""
    annotations: {}
    tls: true
    tlsSecretName: ""       # empty: dunlin-api-ingress-tls

# With the component tls. By default, devices and cluster links share the certificate in the Secret dunlin-tls.
tls:
  dnsNames: []              # the host names that devices use; requires the component cert-manager
  issuerRef: {}             # issues a separate certificate for devices, for example {kind: ClusterIssuer, name: letsencrypt}
  devicesSecretName: ""     # the Secret of a separate certificate for devices; without issuerRef, you create it

# With the component autoscaler.
autoscaling:
  minReplicas:                      # empty: `replicas`, and at least 3
  maxReplicas:                      # empty: 10, and at least the minimum
  targetCPUUtilizationPercentage:   # empty: 70
  connectionsPerPod:                # empty: what fits in a third of the memory limit, up to 200,000; 0: scale by CPU alone
  omitReplicas: false               # true: for rollbacks and Argo CD. In a running release, this first scales to one pod: see README.md

podDisruptionBudget:        # with the component cluster
  enabled: true
  maxUnavailable: 1

networkPolicy:
  enabled: true
  metricsFrom: []           # NetworkPolicy peers that may scrape; empty: the namespace "monitoring"
  apiFrom: []               # peers that may reach the API; empty: all

podMonitor:                 # for the Prometheus Operator
  enabled: false
  labels: {}                # for example {release: kube-prometheus-stack}
  interval: 15s

serviceAccount:
  create: false
  name: ""
  annotations: {}

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []   # empty: a cluster spreads over machines and zones
priorityClassName: ""
# Merged last into the pod's specification: securityContext, initContainers ... Entries of `volumes` and `containers` are added to
# the chart's own; any other list replaces the chart's, and null removes a key.
pod: {}
container: {}               # merged into the node's container: probes, securityContext, envFrom ... A list replaces the chart's.
# More mounts of the container. To read files from a Secret:
#   pod: {volumes: [{name: keys, secret: {secretName: jwt-keys}}]}
#   volumeMounts: [{name: keys, mountPath: /etc/dunlin-keys}]
volumeMounts: []

# The chart refuses these likely mistakes unless you confirm them.
confirm:
  autoscalerWithoutCpuRequest: false    # `resources` has neither a CPU request nor a CPU limit, so the autoscaler cannot measure CPU usage
  removePostgresql: false               # an upgrade drops the component postgresql; reset it afterwards

extraObjects: []            # further Kubernetes objects, such as an HTTPRoute or an ExternalSecret
