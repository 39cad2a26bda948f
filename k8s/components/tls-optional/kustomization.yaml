# For the time in which a running cluster switches TLS between its nodes on or off: nodes join with and without it. Add this and the
# component tls, wait until all pods have restarted, and remove this again. To switch TLS off, add this, wait, and remove both.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: StatefulSet|Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_CLUSTER_TLS_REQUIRED, value: "false"}
