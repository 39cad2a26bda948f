{{- if (.Values.podMonitor).enabled }}
{{- $name := include "dunlin.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ mergeOverwrite (include "dunlin.labels" . | fromJson) (.Values.podMonitor.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  podMetricsEndpoints:
  - port: health
    interval: {{ .Values.podMonitor.interval | default "15s" }}
    # The alerts of k8s/monitoring select jobs whose name contains "dunlin".
    relabelings: [{action: replace, targetLabel: job, replacement: dunlin/{{ $name }}}]
{{- end }}
