# The load test of ../load-tls with Alibaba Cloud's device credentials (docs/operate/load-testing.md). A run deletes the sessions
# of its devices, so use only test credentials. Put your instance ID below. The four pods need 10,000 credentials, in the file
# that `dunlin devices import` has read, and the user "backend" with the right to loadtest/#:
#   kubectl -n dunlin create secret generic dunlin-load --from-file=devices.csv --from-literal=backend-password=SECRET2
# A Secret holds 1 MiB, or about 10,000 credentials. For more, replace --credentials with patterns: the keys are then device0,
# device1 ..., the secrets come from device-password as in ../load-tls, and the client IDs from --client-id=GID_load@@@%n.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../load-tls]
patches:
- target: {kind: Job, name: dunlin-load}
  patch: |-
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --instance=mqtt-cn-test001}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --credentials=/etc/dunlin-load/devices.csv}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --report-topic=loadtest/%c/reports}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --command-topic=loadtest/%c/commands}
