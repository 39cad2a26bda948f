# More nodes when the processors or the connections are many, but never fewer. Before you add this to a cluster that runs, let
# kubectl forget how many pods it has asked for. Otherwise it goes back to one, and then to three:
#   kubectl -n dunlin annotate statefulset/dunlin kubectl.kubernetes.io/last-applied-configuration-
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [autoscaler.yaml]
patches:
- target: {kind: StatefulSet, name: dunlin}
  patch: |-   # the autoscaler decides
    - {op: remove, path: /spec/replicas}
