# Three nodes that act as one broker. They need the component postgresql, or else store.sessions in dunlin.yaml, and the Secret "dunlin-cluster":
#   kubectl -n dunlin create secret generic dunlin-cluster --from-literal=secret=$(openssl rand -hex 32)
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [disruption-budget.yaml]
patches:
- path: statefulset.yaml
