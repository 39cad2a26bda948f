# Three to ten nodes without persistent volumes, whose sessions are in your PostgreSQL.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../../base]
components:
- ../../components/cluster
- ../../components/autoscaler
- ../../components/postgresql
