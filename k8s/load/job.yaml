apiVersion: batch/v1
kind: Job
metadata:
  name: dunlin-load
spec:
  completionMode: Indexed
  completions: 4              # as many as parallelism and --workers
  parallelism: 4
  backoffLimitPerIndex: 0     # a pod that fails does not end the first one, which has the report
  template:
    metadata:
      labels: {app.kubernetes.io/name: dunlin-load}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100"}
    spec:
      subdomain: dunlin-load  # the first pod is dunlin-load-0.dunlin-load
      restartPolicy: Never
      terminationGracePeriodSeconds: 120  # to delete the sessions
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: {type: RuntimeDefault}
        sysctls:              # one local port for each device
        - {name: net.ipv4.ip_local_port_range, value: "10000 65535"}
      containers:
      - name: load
        image: dunlin
        command: [/usr/bin/dunlin-load]
        # The devices and rates are those of each pod. `dunlin-load --help` lists all options.
        args:
        - fleet
        - --target=dunlin:1883
        - --devices=2500
        - --rate=250
        - --command-rate=25
        - --reconnect-rate=2.5
        - --connect-rate=500
        - --seconds=60
        - --late-max=1
        - --setup-max=300
        - --metrics=0.0.0.0:9100
        - --allow-remote
        - --reconnect
        - --quiet
        - --workers=4
        - --worker=$(JOB_COMPLETION_INDEX)
        - --first-worker=dunlin-load-0.dunlin-load:7000
        ports:
        - {name: metrics, containerPort: 9100}
        resources:
          requests: {cpu: 250m, memory: 256Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
metadata:
  name: dunlin-load
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {job-name: dunlin-load}
