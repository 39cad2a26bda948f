# TLS between the nodes, and for clients at port 8883. Needs the Secret "dunlin-tls" with tls.crt, tls.key and ca.crt. Each node is
# a server and a client for the others, so the certificate must allow both. docs/reference/kubernetes.md shows how to make it, by cert-manager
# or by hand. The nodes read the files again when they change. Port 1883 stays open: the component tls-only closes it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: statefulset.yaml
  target: {kind: StatefulSet|Deployment, name: dunlin}
- path: service.yaml
- path: network-policy.yaml
  target: {kind: NetworkPolicy, name: dunlin}
