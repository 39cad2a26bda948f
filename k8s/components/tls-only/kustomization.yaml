# Closes port 1883 for everybody outside of the pod, so that all clients use the listener of the component tls.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: StatefulSet|Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_LISTENERS_TCP_ADDRESS, value: "127.0.0.1:1883"}
- patch: |-
    apiVersion: v1
    kind: Service
    metadata: {name: dunlin}
    spec:
      ports:
      - {port: 1883, $patch: delete}
