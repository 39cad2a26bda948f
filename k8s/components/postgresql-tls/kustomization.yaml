# Requires TLS to the database, and verifies its certificate and host name with the key "ca.crt" of the Secret
# "dunlin-postgresql-ca". List it after the component postgresql. An sslmode or sslrootcert in the URL takes precedence.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: PGSSLMODE, value: verify-full}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: PGSSLROOTCERT, value: /etc/dunlin-postgresql-ca/ca.crt}
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts/-
      value: {name: postgresql-ca, mountPath: /etc/dunlin-postgresql-ca}
    - op: add
      path: /spec/template/spec/volumes/-
      value: {name: postgresql-ca, secret: {secretName: dunlin-postgresql-ca, items: [{key: ca.crt, path: ca.crt}]}}
