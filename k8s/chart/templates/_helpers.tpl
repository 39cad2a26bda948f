{{- /* `helm upgrade --reuse-values` does not load new defaults, so every template must work without them. */}}

{{- define "dunlin.name" }}
{{- $name := tpl (.Values.fullnameOverride | default "dunlin") . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) }}
{{- fail (printf "fullnameOverride: %q is not valid; use up to 40 lowercase letters, digits and hyphens" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- /* The labels of every object, as JSON. Selectors use only app.kubernetes.io/name. */}}
{{- define "dunlin.labels" }}
{{- $labels := dict "app.kubernetes.io/name" (include "dunlin.name" .) "app.kubernetes.io/instance" .Release.Name }}
{{- $_ := set $labels "app.kubernetes.io/managed-by" .Release.Service }}
{{- $_ := set $labels "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63) }}
{{- merge $labels (.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{- /* Takes (list IMAGE DEFAULT). IMAGE is a whole reference, or {repository, tag, digest}. */}}
{{- define "dunlin.image" }}
{{- $image := first . }}
{{- if kindIs "map" $image }}
{{- $default := splitList ":" (last .) }}
{{- $tag := $image.tag | default (last $default) }}
{{- $image.repository | default (initial $default | join ":") }}:{{ kindIs "string" $tag | ternary $tag (int64 $tag) }}
{{- with $image.digest }}@{{ . }}{{ end }}
{{- else }}{{ $image | default (last .) }}
{{- end }}
{{- end }}

{{- /* How many pods: with the autoscaler, as many as there are. */}}
{{- define "dunlin.replicas" }}
{{- $kind := ternary "Deployment" "StatefulSet" (has "postgresql" .Values.components) }}
{{- $now := lookup "apps/v1" $kind .Release.Namespace (include "dunlin.name" .) }}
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

{{- /* Fails for values that would have no effect, or an unsafe one. */}}
{{- define "dunlin.validate" }}
{{- $values := .Values }}
{{- $needs := dict "ingress.enabled" "websocket" "tls.dnsNames" "cert-manager" "tls.issuerRef" "cert-manager" "tls.devicesSecretName" "tls" }}
{{- $_ := set $needs "postgresql.url" "postgresql" }}
{{- range list "passwordSecretName" "passwordKey" }}{{ $_ := set $needs (print "postgresql." .) "postgresql-password" }}{{ end }}
{{- range list "caSecretName" "caKey" "sslmode" }}{{ $_ := set $needs (print "postgresql." .) "postgresql-tls" }}{{ end }}
{{- range list "minReplicas" "maxReplicas" "targetCPUUtilizationPercentage" "connectionsPerPod" "omitReplicas" }}
{{- $_ := set $needs (print "autoscaling." .) "autoscaler" }}
{{- end }}
{{- range $key, $component := $needs }}
{{- $path := splitList "." $key }}
{{- if and (get (get $values (first $path) | default dict) (last $path)) (not (has $component $values.components)) }}
{{- fail (printf "%s requires the component %s; add it to components" $key $component) }}
{{- end }}
{{- end }}
{{- if and $values.strategy (not (has "postgresql" $values.components)) }}
{{- fail "strategy requires the component postgresql; a StatefulSet always replaces one pod at a time, without an additional pod" }}
{{- end }}
{{- if ($values.tls).issuerRef }}
{{- if not $values.tls.dnsNames }}{{ fail "tls.issuerRef requires tls.dnsNames, the host names that devices use" }}{{ end }}
{{- if not (has "tls" $values.components) }}{{ fail "tls.issuerRef requires the component tls; add it to components" }}{{ end }}
{{- end }}
{{- if regexMatch `^[^/]*//[^/@]*:[^/@]*@|(^|[?& ])password *=` (($values.postgresql).url | default "") }}
{{- fail "postgresql.url has a password; put it in a Secret, and add the component postgresql-password" }}
{{- end }}
{{- if and (($values.api).ingress).enabled (not $values.api.enabled) }}{{ fail "api.ingress.enabled requires api.enabled" }}{{ end }}
{{- if ($values.api).enabled }}
{{- $keys := (($values.configuration).http).keys }}
{{- range $values.environment }}{{ if hasPrefix "DUNLIN_HTTP_KEYS" .name }}{{ $keys = true }}{{ end }}{{ end }}
{{- if not $keys }}{{ fail "api.enabled requires API keys; set configuration.http.keys (see the chart's README.md)" }}{{ end }}
{{- end }}
{{- end }}

{{- /* The objects of "dunlin.manifests" with the user's values applied. */}}
{{- define "dunlin.objects" }}
{{- include "dunlin.validate" . }}
{{- include "dunlin.keepPostgresql" . }}
{{- include "dunlin.requireDecisions" . }}
{{- $name := include "dunlin.name" . }}
{{- range rest (splitList "\n---\n" (include "dunlin.manifests" .)) }}
{{- $object := fromYaml . }}
{{- with $object.Error }}{{ fail . }}{{ end }}
{{- $arguments := list $object $ }}
{{- $_ := set $object.metadata "labels" (include "dunlin.labels" $ | fromJson) }}
{{- $kind := eq $object.metadata.name $name | ternary $object.kind "" }}
{{- $enabled := true }}
{{- if eq $kind "StatefulSet" "Deployment" }}
{{- include "dunlin.customizeWorkload" $arguments }}
{{- include "dunlin.requireCpuRequest" $arguments }}
{{- if $.Values.checkBeforeUpgrade }}{{ include "dunlin.checkJob" $arguments }}{{ end }}
{{- else if eq $kind "ConfigMap" }}
{{- if $.Values.checkBeforeUpgrade }}{{ include "dunlin.checkConfigMap" $arguments }}{{ end }}
{{- else if eq $kind "HorizontalPodAutoscaler" }}{{ include "dunlin.customizeAutoscaler" $arguments }}
{{- else if eq $kind "Service" }}{{ include "dunlin.customizeService" $arguments }}
{{- else if eq $object.metadata.name (print $name "-balancer") }}{{ include "dunlin.customizeBalancer" $arguments }}
{{- else if eq $kind "NetworkPolicy" }}
{{- include "dunlin.customizeNetworkPolicy" $arguments }}
{{- $enabled = dig "enabled" true ($.Values.networkPolicy | default dict) }}
{{- else if eq $kind "PodDisruptionBudget" }}
{{- $given := $.Values.podDisruptionBudget | default dict }}
{{- include "dunlin.merge" (list $object.spec (pick $given "maxUnavailable")) }}
{{- $enabled = dig "enabled" true $given }}
{{- else if eq $kind "Certificate" }}
{{- $more := ($.Values.tls).dnsNames | default list }}
{{- if ($.Values.api).enabled }}{{ $more = concat $more (list (print $name "-api") (printf "%s-api.%s.svc" $name $.Release.Namespace)) }}{{ end }}
{{- $_ := set $object.spec "dnsNames" (concat $object.spec.dnsNames $more | uniq) }}
{{- end }}
{{- if $enabled }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
