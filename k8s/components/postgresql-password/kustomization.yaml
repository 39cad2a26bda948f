# Reads the database password from a file: the key "password" of the Secret "dunlin-postgresql". Nodes read it for each new
# connection, so a rotation needs no restart. List it after the component postgresql, and remove the password from the URL.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_STORE_POSTGRESQL_PASSWORD_FILE, value: /etc/dunlin-postgresql/password}
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts/-
      value: {name: postgresql-password, mountPath: /etc/dunlin-postgresql}
    - op: add
      path: /spec/template/spec/volumes/-
      value: {name: postgresql-password, secret: {secretName: dunlin-postgresql, items: [{key: password, path: password}]}}
