# Clients from outside of Kubernetes, by a balancer that hides their addresses and tells them by the PROXY protocol. They have port 8883
# and a listener of their own. Needs the component tls.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [service.yaml]
patches:
- path: statefulset.yaml
  target: {kind: StatefulSet|Deployment, name: dunlin}
- path: network-policy.yaml
  target: {kind: NetworkPolicy, name: dunlin}
