# Three nodes on your PostgreSQL, with TLS between them and for clients.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../../base]
components:
- ../../components/cluster
- ../../components/postgresql
- ../../components/tls
- ../../components/tls-only       # leave it out while there are clients without TLS
- ../../components/cert-manager   # leave it out if you make the Secret "dunlin-tls" yourself
