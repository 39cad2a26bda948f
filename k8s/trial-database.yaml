# PostgreSQL for the trial of docs/operate/kubernetes.md. It has no volume and no standby, so a restart loses its data.
apiVersion: v1
kind: Service
metadata:
  name: postgresql
spec:
  selector: {app.kubernetes.io/name: postgresql}
  ports:
  - {name: postgresql, port: 5432}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgresql
spec:
  strategy: {type: Recreate}            # two pods would be two databases
  selector:
    matchLabels: {app.kubernetes.io/name: postgresql}
  template:
    metadata:
      labels: {app.kubernetes.io/name: postgresql}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: postgresql
        image: postgres:18
        env:
        - {name: POSTGRES_USER, value: dunlin}
        - name: POSTGRES_PASSWORD
          valueFrom: {secretKeyRef: {name: dunlin-postgresql, key: password}}
        readinessProbe:
          exec: {command: [pg_isready, --host=127.0.0.1, --username=dunlin]}
          periodSeconds: 5
          timeoutSeconds: 5
        resources:                      # without a request, busy nodes starve the database and lose their leases
          requests: {cpu: 500m, memory: 512Mi}
