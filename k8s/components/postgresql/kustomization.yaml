# Sessions in PostgreSQL, so that any pod can be lost: a Deployment without persistent volumes replaces the StatefulSet.
# List it after the components cluster (required) and autoscaler. It needs the Secret "dunlin-postgresql":
#   kubectl -n dunlin create secret generic dunlin-postgresql --from-literal=url=postgresql://dunlin:PASSWORD@db.example.org/dunlin
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: deployment.yaml
  target: {kind: StatefulSet, name: dunlin}
  options: {allowKindChange: true}
- path: autoscaler.yaml
  target: {kind: HorizontalPodAutoscaler, name: dunlin}
