# A stopping pod redirects its MQTT 5 clients to the most recently started pod. Clients must be able to reach pod addresses.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: StatefulSet|Deployment, name: dunlin}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: DUNLIN_CLUSTER_CLIENT_ADDRESS, value: "$(POD_IP):1883"}
