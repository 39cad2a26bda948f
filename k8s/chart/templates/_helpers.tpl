{{- /* How many pods: with the autoscaler, as many as there are. */}}
{{- define "dunlin.replicas" }}
{{- $kind := ternary "Deployment" "StatefulSet" (has "postgresql" .Values.components) }}
{{- $now := lookup "apps/v1" $kind .Release.Namespace "dunlin" }}
{{- if and $now (has "autoscaler" .Values.components) }}{{ $now.spec.replicas }}
{{- else if has "cluster" .Values.components }}{{ .Values.replicas }}
{{- else }}1{{ end }}
{{- end }}

{{- /* Takes (list VALUES COMPONENT REQUIRED-COMPONENT). */}}
{{- define "dunlin.require" }}
{{- $chosen := (first .).components }}
{{- if and (has (index . 1) $chosen) (not (has (index . 2) $chosen)) }}
{{- fail (printf "components: %s requires %s; add it to the list" (index . 1) (index . 2)) }}
{{- end }}
{{- end }}

{{- /* The ports that the values add, as {ports: [{name, port}]}. */}}
{{- define "dunlin.ports" }}
{{- $servers := list }}
{{- range (.Values.configuration | default dict).listeners }}
{{- $name := get (dict "amqp" "amqp" "amqp_tls" "amqps") (lower (.transport | default "")) }}
{{- if $name }}{{ $servers = append $servers (dict "name" $name "address" .address) }}{{ end }}
{{- end }}
{{- with (.Values.configuration | default dict).product }}
{{- $servers = append $servers (dict "name" "openapi" "address" .address) }}
{{- end }}
{{- $ports := .Values.ports | default list }}
{{- range $servers }}
{{- $address := .address | default "" }}
{{- $port := regexFind "[0-9]+$" $address | int }}
{{- $name := .name }}
{{- $wanted := and $port (not (regexMatch `^(127\.|localhost:|\[::1\]:)` $address)) }}
{{- range $ports }}
{{- if eq (int .port) $port }}{{ $wanted = false }}{{ end }}
{{- if eq .name $name }}{{ $name = printf "%s-%d" $name $port }}{{ end }}
{{- end }}
{{- if $wanted }}{{ $ports = append $ports (dict "name" $name "port" $port) }}{{ end }}
{{- end }}
{{- toJson (dict "ports" $ports) }}
{{- end }}

{{- /* Takes (list TARGET SOURCE), and merges maps recursively. Unlike mergeOverwrite, null removes a key. */}}
{{- define "dunlin.merge" }}
{{- $target := first . }}
{{- range $key, $value := last . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $target $key }}
{{- else if and (kindIs "map" $value) (kindIs "map" (get $target $key)) }}{{ include "dunlin.merge" (list (get $target $key) $value) }}
{{- else }}{{ $_ := set $target $key $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Takes (list WORKLOAD VALUES PORTS), and changes the StatefulSet or Deployment in place. */}}
{{- define "dunlin.customizeWorkload" }}
{{- $spec := (first .).spec }}
{{- $values := index . 1 }}
{{- $pod := $spec.template.spec }}
{{- $container := first $pod.containers }}
{{- range last . }}
{{- $_ := set $container "ports" (append $container.ports (dict "name" .name "containerPort" .port)) }}
{{- end }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts ($values.volumeMounts | default list)) }}
{{- $given := $values.pod | default dict }}
{{- include "dunlin.merge" (list $pod (omit $given "volumes" "containers")) }}
{{- range $key := list "volumes" "containers" }}
{{- $_ := set $pod $key (concat (get $pod $key) (get $given $key | default list)) }}
{{- end }}
{{- range $claim := $spec.volumeClaimTemplates }}
{{- with $values.storageClassName }}{{ $_ := set $claim.spec "storageClassName" . }}{{ end }}
{{- end }}
{{- end }}

{{- /* The objects of "dunlin.manifests" with the user's values merged in. */}}
{{- define "dunlin.objects" }}
{{- $ports := (include "dunlin.ports" . | fromJson).ports }}
{{- range rest (splitList "\n---\n" (include "dunlin.manifests" .)) }}
{{- $object := fromYaml . }}
{{- with $object.Error }}{{ fail . }}{{ end }}
{{- $id := printf "%s %s" $object.kind $object.metadata.name }}
{{- if eq $id "StatefulSet dunlin" "Deployment dunlin" }}{{ include "dunlin.customizeWorkload" (list $object $.Values $ports) }}{{ end }}
{{- range $ports }}
{{- if eq $id "Service dunlin" }}
{{- $_ := set $object.spec "ports" (append $object.spec.ports (dict "name" .name "port" .port "targetPort" .name)) }}
{{- else if eq $id "NetworkPolicy dunlin" }}
{{- $clients := first $object.spec.ingress }}
{{- $_ := set $clients "ports" (append $clients.ports (dict "port" .name)) }}
{{- end }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
