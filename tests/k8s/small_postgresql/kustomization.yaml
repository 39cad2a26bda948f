# k8s/overlays/postgresql, on less of a machine.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin-postgresql
resources: [../../../k8s/overlays/postgresql]
patches:
- target: {kind: Deployment, name: dunlin}
  patch: |-
    - op: replace
      path: /spec/template/spec/containers/0/resources
      value: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 512Mi}}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_ACCESS_ANONYMOUS, value: "true"}
- target: {kind: HorizontalPodAutoscaler, name: dunlin}
  patch: |-
    - {op: replace, path: /spec/maxReplicas, value: 3}
