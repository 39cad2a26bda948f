{{- /* Takes an address, and returns its port unless it is on the loopback interface. */}}
{{- define "dunlin.reachable" }}
{{- if not (regexMatch `^(127\.|localhost:|\[::1\]:)` .) }}{{ regexFind "[0-9]+$" . }}{{ end }}
{{- end }}

{{- /* The port of the API and the console in the container. */}}
{{- define "dunlin.apiPort" }}
{{- $address := ((.Values.configuration).http).address | default ":8080" }}
{{- range .Values.environment }}{{ if and (eq .name "DUNLIN_HTTP_ADDRESS") .value }}{{ $address = .value }}{{ end }}{{ end }}
{{- regexFind "[0-9]+$" $address }}
{{- end }}

{{- /* The ports that the values add, as {ports: [{name, port, plaintext}]}. Only those that the chart adds by itself have `plaintext`. */}}
{{- define "dunlin.ports" }}
{{- $servers := list }}
{{- range (.Values.configuration).listeners }}
{{- $name := get (dict "amqp" "amqp" "amqp_tls" "amqps") (lower (.transport | default "")) }}
{{- if $name }}{{ $servers = append $servers (dict "name" $name "address" .address "plaintext" (eq $name "amqp")) }}{{ end }}
{{- end }}
{{- with (.Values.configuration).product }}
{{- $servers = append $servers (dict "name" "openapi" "address" .address "plaintext" (empty .tls)) }}
{{- end }}
{{- $ports := .Values.ports | default list }}
{{- range $servers }}
{{- $port := include "dunlin.reachable" (.address | default "") | int }}
{{- $name := .name }}
{{- $wanted := $port }}
{{- range $ports }}
{{- if eq (int .port) $port }}{{ $wanted = false }}{{ end }}
{{- if eq .name $name }}{{ $name = printf "%s-%d" $name $port }}{{ end }}
{{- end }}
{{- if $wanted }}{{ $ports = append $ports (dict "name" $name "port" $port "plaintext" .plaintext) }}{{ end }}
{{- end }}
{{- toJson (dict "ports" $ports) }}
{{- end }}

{{- /* The names of the ports that move from the clients' Service to NAME-internal, as {names: [...]}. None unless the former is external. */}}
{{- define "dunlin.internalPorts" }}
{{- $components := .Values.components }}
{{- $type := has "load-balancer" $components | ternary "LoadBalancer" "ClusterIP" }}
{{- if not (has "proxy-protocol" $components) }}{{ $type = (.Values.service).type | default $type }}{{ end }}
{{- $names := list }}
{{- if ne $type "ClusterIP" }}
{{- $plaintextWanted := and (has "load-balancer" $components) (not (has "tls-only" $components)) }}
{{- if not $plaintextWanted }}
{{- if not (has "tls-only" $components) }}{{ $names = append $names "mqtt" }}{{ end }}
{{- if has "websocket" $components }}{{ $names = append $names "websocket" }}{{ end }}
{{- end }}
{{- $apiPort := include "dunlin.apiPort" . | int }}
{{- range (include "dunlin.ports" . | fromJson).ports }}
{{- if or (eq (int .port) $apiPort) (and .plaintext (not $plaintextWanted)) }}{{ $names = append $names .name }}{{ end }}
{{- end }}
{{- range (.Values.service).exposePorts }}{{ $names = without $names . }}{{ end }}
{{- end }}
{{- toJson (dict "names" $names) }}
{{- end }}

{{- /* Takes (list SERVICE SETTINGS), and applies `service` or `api.service` in place. */}}
{{- define "dunlin.applyServiceSettings" }}
{{- $service := first . }}
{{- $given := last . | default dict }}
{{- range $key := list "type" "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
{{- with get $given $key }}{{ $_ := set $service.spec $key . }}{{ end }}
{{- end }}
{{- if eq ($service.spec.type | default "ClusterIP") "ClusterIP" }}{{ $_ := unset $service.spec "externalTrafficPolicy" }}{{ end }}
{{- with $given.annotations }}{{ include "dunlin.merge" (list $service.metadata (dict "annotations" (deepCopy .))) }}{{ end }}
{{- end }}

{{- /* Takes (list SERVICE ROOT), and changes the Service that devices connect to in place. */}}
{{- define "dunlin.customizeBalancer" }}
{{- $values := (last .).Values }}
{{- include "dunlin.merge" (list (first .).metadata (deepCopy ($values.serviceMetadata | default dict))) }}
{{- include "dunlin.applyServiceSettings" (list (first .) $values.service) }}
{{- end }}

{{- /* Takes (list SERVICE ROOT), and changes the clients' Service in place. Returns the Service NAME-internal, if one is needed. */}}
{{- define "dunlin.customizeService" }}
{{- $service := first . }}
{{- $root := last . }}
{{- $values := $root.Values }}
{{- $ports := $service.spec.ports }}
{{- range (include "dunlin.ports" $root | fromJson).ports }}
{{- $ports = append $ports (dict "name" .name "port" .port "targetPort" .name) }}
{{- end }}
{{- $withheld := (include "dunlin.internalPorts" $root | fromJson).names }}
{{- $exposed := list }}
{{- $names := list }}
{{- range $ports }}
{{- $names = append $names .name }}
{{- if not (has .name $withheld) }}{{ $exposed = append $exposed . }}{{ end }}
{{- end }}
{{- range ($values.service).exposePorts }}
{{- if not (has . $names) }}{{ fail (printf "service.exposePorts: no port is named %s; the ports are %s" . (join ", " $names)) }}{{ end }}
{{- end }}
{{- if not $exposed }}{{ fail "service.type: there is no TLS port to expose; add the component tls, or set service.exposePorts to [mqtt]" }}{{ end }}
{{- $_ := set $service.spec "ports" $exposed }}
{{- if $withheld }}
{{- $metadata := dict "name" (print $service.metadata.name "-internal") "labels" $service.metadata.labels }}
---
{{ toYaml (dict "apiVersion" "v1" "kind" "Service" "metadata" $metadata "spec" (dict "selector" $service.spec.selector "ports" $ports)) }}
{{- end }}
{{- if not (has "proxy-protocol" $values.components) }}{{ include "dunlin.customizeBalancer" . }}
{{- else }}
{{- /* Annotations configure load balancers, so a ClusterIP Service beside NAME-balancer gets only the labels. */}}
{{- $given := deepCopy ($values.serviceMetadata | default dict) }}
{{- include "dunlin.merge" (list $service.metadata (has "load-balancer" $values.components | ternary $given (pick $given "labels"))) }}
{{- end }}
{{- end }}

{{- /* Takes (list POLICY ROOT), and changes the NetworkPolicy in place. */}}
{{- define "dunlin.customizeNetworkPolicy" }}
{{- $spec := (first .).spec }}
{{- $root := last . }}
{{- $given := $root.Values.networkPolicy | default dict }}
{{- $clients := first $spec.ingress }}
{{- $apiPort := include "dunlin.apiPort" $root | int }}
{{- $api := ($root.Values.api).enabled }}
{{- range (include "dunlin.ports" $root | fromJson).ports }}
{{- if and $given.apiFrom (eq (int .port) $apiPort) }}{{ $api = true }}
{{- else }}{{ $_ := set $clients "ports" (append $clients.ports (dict "port" .name)) }}
{{- end }}
{{- end }}
{{- with $given.metricsFrom }}{{ $_ := set (last $spec.ingress) "from" . }}{{ end }}
{{- if $api }}
{{- $rule := dict "ports" (list (dict "port" $apiPort)) }}
{{- with $given.apiFrom }}{{ $_ := set $rule "from" . }}{{ end }}
{{- $_ := set $spec "ingress" (append $spec.ingress $rule) }}
{{- end }}
{{- end }}

{{- /* Takes a dict: root, key (of the values), settings, name, service, port, path. */}}
{{- define "dunlin.ingress" }}
{{- $host := required (print .key ".host is required: the host name that the Ingress serves") .settings.host }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .name }}
  labels: {{ include "dunlin.labels" .root }}
  {{- /* nginx ends a WebSocket or a long poll after 60 idle seconds. A day is above every MQTT keep-alive. */}}
  {{- $annotations := dict }}
  {{- range list "read" "send" }}
  {{- $_ := set $annotations (printf "nginx.ingress.kubernetes.io/proxy-%s-timeout" .) "86400" }}
  {{- end }}
  {{- include "dunlin.merge" (list $annotations (.settings.annotations | default dict)) }}
  annotations: {{ toJson $annotations }}
spec:
  {{- with .settings.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if dig "tls" true .settings }}
  tls:
  - hosts: [{{ quote $host }}]
    secretName: {{ .settings.tlsSecretName | default (print .name "-ingress-tls") | quote }}
  {{- end }}
  rules:
  - host: {{ quote $host }}
    http:
      paths:
      - path: {{ .path }}
        pathType: Prefix
        backend: {service: {name: {{ .service }}, port: {name: {{ .port }}}}}
{{- end }}
