# The cluster that the tests use: that of k8s/overlays/cluster-without-database, on less of a machine.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../../k8s/overlays/cluster-without-database, observers.yaml]
components: [../../../k8s/components/client-address]
patches:
- target: {kind: StatefulSet, name: dunlin}
  patch: |-
    - op: replace
      path: /spec/template/spec/containers/0/resources
      value: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 512Mi}}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_ACCESS_ANONYMOUS, value: "true"}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_STORE_SESSIONS, value: disk}
