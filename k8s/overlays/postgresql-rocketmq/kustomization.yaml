# Three nodes on your PostgreSQL, with RocketMQ 5 beside them, for rules.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [../../base]
components:
- ../../components/cluster
- ../../components/postgresql
- ../../components/rocketmq
