# MQTT over WebSocket at port 8083 and the path /mqtt. Browsers need TLS, which an Ingress or a Gateway adds (docs/reference/kubernetes.md).
# With load-balancer, Kustomize also exposes this plaintext port; the Helm chart withholds it if tls-only is set.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: statefulset.yaml
  target: {kind: StatefulSet|Deployment, name: dunlin}
- path: service.yaml
- path: network-policy.yaml
  target: {kind: NetworkPolicy, name: dunlin}
