# The overlay postgresql with the database password in a file, and verified TLS to the database.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../../base]
components:
- ../../components/cluster
- ../../components/autoscaler
- ../../components/postgresql
- ../../components/postgresql-password
- ../../components/postgresql-tls
