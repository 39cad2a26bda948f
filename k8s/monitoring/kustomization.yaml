# Metrics, alerts and a dashboard for Prometheus and Grafana, as the Helm chart kube-prometheus-stack installs them in the namespace
# "monitoring". docs/reference/kubernetes.md says how to use the files without that chart.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: monitoring
resources: [scrape.yaml, prometheus-rule.yaml]
configMapGenerator:
- name: dunlin-dashboard
  files: [dashboard.json]
  options:
    disableNameSuffixHash: true
    labels: {grafana_dashboard: "1"}      # Grafana loads every ConfigMap with this label
