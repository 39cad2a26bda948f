# The overlay postgresql with a database of its own. Needs the operator CloudNativePG, version 1.28 or later.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../postgresql, database.yaml]
patches:
- patch: |-   # the operator creates this Secret; its URL names the Service that follows the primary
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: dunlin}
    spec:
      template:
        spec:
          containers:
          - name: dunlin
            env:
            - {name: DUNLIN_STORE_POSTGRESQL_URL, valueFrom: {secretKeyRef: {name: dunlin-db-app, key: uri}}}
  target: {kind: Deployment, name: dunlin}
