# Three nodes with volumes, in which failures can lose acknowledged messages. Prefer the overlay postgresql.
# The nodes start only with `store: {sessions: disk}` or `memory` in base/dunlin.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../../base]
components:
- ../../components/cluster
