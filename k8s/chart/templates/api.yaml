{{- if (.Values.api).enabled }}
{{- $nodes := include "dunlin.name" . }}
{{- $name := print $nodes "-api" }}
{{- $portName := empty ((.Values.configuration).http).tls | ternary "http" "https" }}
{{- $port := dict "name" $portName "port" 8080 "targetPort" (include "dunlin.apiPort" . | int) }}
{{- $service := dict "apiVersion" "v1" "kind" "Service" "metadata" (dict "name" $name "labels" (include "dunlin.labels" . | fromJson)) }}
{{- $_ := set $service "spec" (dict "selector" (dict "app.kubernetes.io/name" $nodes) "ports" (list $port)) }}
{{- include "dunlin.applyServiceSettings" (list $service .Values.api.service) }}
{{ toYaml $service }}
{{- if (.Values.api.ingress).enabled }}
---
{{- include "dunlin.ingress" (dict "root" . "key" "api.ingress" "settings" .Values.api.ingress "name" $name "service" $name "port" $portName "path" "/") }}
{{- end }}
{{- end }}
