{{- /* Takes a Kubernetes quantity such as 1.5Gi, and returns bytes. */}}
{{- define "dunlin.bytes" }}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- mulf (toString . | trimSuffix $unit | float64) (get $units $unit) | int64 }}
{{- end }}

{{- /* The autoscaler's target. Connections may take a third of a pod's memory: half is the budget for messages, and the pods that
       remain take half as many again when one of three fails. docs/operate/sizing.md has the bytes for a connection and its session. */}}
{{- define "dunlin.connectionsPerPod" }}
{{- $values := .Values }}
{{- $each := has "tls" $values.components | ternary 25000 4000 }}
{{- range ($values.configuration).listeners }}{{ if .tls }}{{ $each = 25000 }}{{ end }}{{ end }}
{{- $quantity := "1Gi" }}
{{- with $values.resources }}{{ $quantity = (.limits).memory | default (.requests).memory | default 0 }}{{ end }}
{{- $memory := include "dunlin.bytes" $quantity | int64 }}
{{- $given := ($values.autoscaling).connectionsPerPod }}
{{- if not (kindIs "invalid" $given) }}
{{- if and $memory (gt (mul $given $each) $memory) }}
{{- fail (printf "autoscaling.connectionsPerPod: %d connections need %d MiB, but a pod has %v; lower it, or raise resources.limits.memory" (int64 $given) (div (mul $given $each) 1048576) $quantity) }}
{{- end }}
{{- int64 $given }}
{{- else if $memory }}{{ div $memory (mul 3000 $each) | min 200 | max 1 }}k
{{- else }}200k
{{- end }}
{{- end }}

{{- /* Takes (list AUTOSCALER ROOT), and changes the HorizontalPodAutoscaler in place. */}}
{{- define "dunlin.customizeAutoscaler" }}
{{- $spec := (first .).spec }}
{{- $root := last . }}
{{- $given := $root.Values.autoscaling | default dict }}
{{- $min := $given.minReplicas | default (max $spec.minReplicas $root.Values.replicas) | int }}
{{- $max := $given.maxReplicas | default (max $spec.maxReplicas $min) | int }}
{{- if gt $min $max }}{{ fail (printf "autoscaling.maxReplicas: %d is below the minimum of %d; raise it, or set autoscaling.minReplicas" $max $min) }}{{ end }}
{{- $_ := set (set $spec "minReplicas" $min) "maxReplicas" $max }}
{{- $cpu := first $spec.metrics }}
{{- with $given.targetCPUUtilizationPercentage }}{{ $_ := set $cpu.resource.target "averageUtilization" . }}{{ end }}
{{- $connections := include "dunlin.connectionsPerPod" $root }}
{{- if eq $connections "0" }}{{ $_ := set $spec "metrics" (list $cpu) }}
{{- else }}{{ $_ := set (last $spec.metrics).pods.target "averageValue" $connections }}
{{- end }}
{{- end }}
