# The overlay postgresql-tls with a database of its own. Needs the operator CloudNativePG, version 1.28 or later.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../postgresql-tls, database.yaml]
patches:
- patch: |-   # the operator creates these Secrets, and the Service dunlin-db-rw that follows the primary
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: dunlin}
    spec:
      template:
        spec:
          containers:
          - name: dunlin
            env:
            - {name: DUNLIN_STORE_POSTGRESQL_URL, value: "postgresql://dunlin@dunlin-db-rw/dunlin", valueFrom: null}
          volumes:
          - {name: postgresql-password, secret: {secretName: dunlin-db-app}}
          - {name: postgresql-ca, secret: {secretName: dunlin-db-ca}}
  target: {kind: Deployment, name: dunlin}
