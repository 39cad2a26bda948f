# External access through a load balancer that sends the PROXY protocol, on port 8883 with a separate listener. Requires the
# tls component.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [service.yaml]
patches:
- path: statefulset.yaml
  target: {kind: StatefulSet|Deployment, name: dunlin}
- path: network-policy.yaml
  target: {kind: NetworkPolicy, name: dunlin}
