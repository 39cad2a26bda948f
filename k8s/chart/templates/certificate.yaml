{{- /* A public CA signs neither internal names nor client certificates, so the cluster links keep the private one. */}}
{{- with (.Values.tls).issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "dunlin.name" $ }}-devices
  labels: {{ include "dunlin.labels" $ }}
spec:
  secretName: {{ include "dunlin.devicesSecret" $ | quote }}
  dnsNames: {{ toJson $.Values.tls.dnsNames }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{ toJson . }}
{{- end }}
