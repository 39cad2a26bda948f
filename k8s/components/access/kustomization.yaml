# Users and roles from the Secret "dunlin-access". Its file access.yaml has the contents of the `access` section (docs/security/access-control.md):
#   kubectl -n dunlin create secret generic dunlin-access --from-file=access.yaml
# After changing the Secret: kubectl -n dunlin rollout restart statefulset/dunlin
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: StatefulSet|Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_ACCESS, valueFrom: {secretKeyRef: {name: dunlin-access, key: access.yaml}}}
