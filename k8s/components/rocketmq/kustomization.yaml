# RocketMQ 5 beside Dunlin, and the connection of the rules to it. One name server and one broker are enough to try rules and for small
# installations. For more, run RocketMQ's own operator, and set DUNLIN_ROCKETMQ_ENDPOINT to its proxy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [name-server.yaml, broker.yaml, proxy.yaml]
configMapGenerator:
- name: rocketmq
  files: [broker.conf, rmq-proxy.json]
images:
- name: apache/rocketmq
  newTag: 5.5.0
patches:
- target: {kind: StatefulSet|Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_ROCKETMQ_ENDPOINT, value: "rocketmq-proxy:8081"}
