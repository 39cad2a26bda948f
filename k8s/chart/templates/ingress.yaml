{{- if (.Values.ingress).enabled }}
{{- $name := include "dunlin.name" . }}
{{- $service := has "websocket" (include "dunlin.internalPorts" . | fromJson).names | ternary (print $name "-internal") $name }}
{{- include "dunlin.ingress" (dict "root" . "key" "ingress" "settings" .Values.ingress "name" $name "service" $service "port" "websocket" "path" "/mqtt") }}
{{- end }}
