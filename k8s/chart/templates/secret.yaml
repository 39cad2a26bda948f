{{- /* A hook creates the Secret once. It is then part of no revision, so a rollback leaves a rotated secret alone.
       A Secret that belongs to the release stays in every revision, or Helm 3 cannot roll back to one that has it. */}}
{{- $name := print (include "dunlin.name" .) "-cluster" }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $owned := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name }}
{{- if or $owned (and .Values.makeSecret (has "cluster" .Values.components) (not $existing)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "dunlin.labels" . }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if not $owned }}
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"  # before the Job of checkBeforeUpgrade
    {{- end }}
data: {{ $existing.data | default (dict "secret" (randAlphaNum 64 | b64enc)) | toJson }}
{{- end }}
