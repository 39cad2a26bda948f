# Empty values default to the manifests in k8s/, from which this chart is generated.

# The parts to install: the folders of k8s/components, whose first lines explain them. A single node has none.
components: [cluster]
replicas: 3             # with the component cluster; the autoscaler changes it by itself

image: ""               # for example registry.example/dunlin:0.4.0, made by tools/image.sh
resources: {}           # a node has a reactor for each core that it requests
storage: ""             # size of each volume, at the first installation
storageClassName: ""    # of the volumes, at the first installation; empty: the cluster's default

# With the component postgresql, the nodes are a Deployment without volumes, and read the database's URL from this Secret.
# For k8s/overlays/cloudnative-pg/database.yaml: {secretName: dunlin-db-app, secretKey: uri}
postgresql:
  secretName: ""        # empty: dunlin-postgresql
  secretKey: ""         # empty: url

# Keys of dunlin.yaml, which tools/dunlin.sample.yaml explains. A list replaces the whole list. The nodes reload them.
configuration: {}
# Additional environment variables. They can set configuration keys from a Secret:
#   - {name: DUNLIN_ACCESS_USERS_ANN_PASSWORD, valueFrom: {secretKeyRef: {name: users, key: ann}}}
environment: []

# Merged into the pod's specification: nodeSelector, tolerations, imagePullSecrets, securityContext ... Entries of `volumes` and
# `containers` are added to the chart's own; any other list replaces the chart's, and null removes a key.
pod: {}
# More mounts of the container. To read files from a Secret:
#   pod: {volumes: [{name: keys, secret: {secretName: jwt-keys}}]}
#   volumeMounts: [{name: keys, mountPath: /etc/dunlin-keys}]
volumeMounts: []
# More ports to open in the container, the Service and the NetworkPolicy, for example {name: mqtt-internal, port: 1884}.
# AMQP listeners and product.address in `configuration` get theirs automatically.
ports: []
serviceMetadata: {}     # annotations and labels of the service for clients

# Nodes authenticate each other with the Secret dunlin-cluster, which the chart generates once. For tools that only render the
# chart, such as Argo CD, create the Secret yourself and set this to false.
makeSecret: true
