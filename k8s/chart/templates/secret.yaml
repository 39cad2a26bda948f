{{- /* Every revision contains the Secret, or Helm 3 cannot roll back to one that does. A Secret that
       this release did not create is left alone: Helm would refuse to adopt it. */}}
{{- $name := print (include "dunlin.name" .) "-cluster" }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $owned := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name }}
{{- if or $owned (and .Values.makeSecret (has "cluster" .Values.components) (not $existing)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "dunlin.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ $existing.data | default (dict "secret" (randAlphaNum 64 | b64enc)) | toJson }}
{{- end }}
