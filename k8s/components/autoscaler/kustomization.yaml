# Scales up with CPU usage and connections; scales down only with the postgresql component. Before you add this to a running
# cluster, remove kubectl's record of the replica count, or the cluster briefly shrinks to one pod:
#   kubectl -n dunlin annotate statefulset/dunlin kubectl.kubernetes.io/last-applied-configuration-
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [autoscaler.yaml]
patches:
- target: {kind: StatefulSet, name: dunlin}
  patch: |-   # the autoscaler decides
    - {op: remove, path: /spec/replicas}
