- {op: replace, path: /spec/scaleTargetRef/kind, value: Deployment}
- op: replace   # pods hold no data, but each one that stops makes its clients reconnect
  path: /spec/behavior/scaleDown
  value:
    stabilizationWindowSeconds: 600
    policies: [{type: Pods, value: 1, periodSeconds: 120}]
