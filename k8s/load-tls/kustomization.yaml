# The load test of ../load over TLS, with a user for each device. It trusts ca.crt of the Secret "dunlin-tls", and needs:
#   kubectl -n dunlin create secret generic dunlin-load --from-literal=device-password='SECRET-%n' --from-literal=backend-password=SECRET2
# The nodes must know the users device0, device1 ... and backend (docs/reference/load-generator.md).
# The certificate must have the name "dunlin". If devices have one from a public CA (the chart's tls.issuerRef or
# tls.devicesSecretName), put its host name in --target, and remove --ca.
# For a file instead of the patterns, add devices.csv to that Secret (1 MiB at most), and pass --credentials=/etc/dunlin-load/devices.csv.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../load]
patches:
- target: {kind: Job, name: dunlin-load}
  patch: |-
    - {op: test, path: /spec/template/spec/containers/0/args/1, value: "--target=dunlin:1883"}
    - {op: replace, path: /spec/template/spec/containers/0/args/1, value: "--target=tls://dunlin:8883"}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --ca=/etc/dunlin-load/ca.crt}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --user=device%n}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --backend-user=backend}
    - op: add
      path: /spec/template/spec/containers/0/env
      value:
      - {name: MQTT_PASSWORD, valueFrom: {secretKeyRef: {name: dunlin-load, key: device-password, optional: true}}}
      - {name: MQTT_BACKEND_PASSWORD, valueFrom: {secretKeyRef: {name: dunlin-load, key: backend-password}}}
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts
      value: [{name: secrets, mountPath: /etc/dunlin-load, readOnly: true}]
    - op: add
      path: /spec/template/spec/volumes
      value:
      - name: secrets
        projected:
          sources:
          - secret: {name: dunlin-load}
          - secret: {name: dunlin-tls, items: [{key: ca.crt, path: ca.crt}]}
