{{/* "true" if two installed pods share a machine. Their volumes may tie them to it. */}}
{{- define "leat.sharesMachine" -}}
{{- $machines := list }}
{{- range until (int .Values.replicas) }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "leat.name" $) .) }}
{{- with ($pod.spec).nodeName }}{{ $machines = append $machines . }}{{ end }}
{{- end }}
{{- if lt (len (uniq $machines)) (len $machines) }}true{{ end }}
{{- end }}

{{/* With the policy Parallel, Kubernetes may stop a pod for an update while another is down. */}}
{{- define "leat.requireReady" -}}
{{- $set := lookup "apps/v1" "StatefulSet" $.Release.Namespace (include "leat.name" $) }}
{{- $ready := ($set.status).readyReplicas | int }}
{{- $wanted := ($set.spec).replicas | int }}
{{- if and (lt $ready $wanted) (not .Values.allowUnready) }}
{{- fail (printf "Only %d of %d pods are ready, so an update could stop the cluster. Wait for them, or add --set allowUnready=true if the update is the repair." $ready $wanted) }}
{{- end }}
{{- end }}

{{/* The chart's rules, followed by those of the value affinity. A spread constraint alone would
     accept several pods on a machine if there are few machines. */}}
{{- define "leat.affinity" -}}
{{- $selector := dict "matchLabels" (include "leat.selector" . | fromYaml) }}
{{- $required := list }}
{{- if and (eq .Values.spread "DoNotSchedule") (not (include "leat.sharesMachine" .)) }}
{{- $required = list (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- end }}
{{- $zone := dict "topologyKey" "topology.kubernetes.io/zone" "labelSelector" $selector }}
{{- $preferred := list (dict "weight" 100 "podAffinityTerm" $zone) }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $apart := $affinity.podAntiAffinity | default dict }}
{{- range $kind, $rules := dict "required" $required "preferred" $preferred }}
{{- $key := print $kind "DuringSchedulingIgnoredDuringExecution" }}
{{- with concat $rules (get $apart $key | default list) }}{{ $_ := set $apart $key . }}{{ end }}
{{- end }}
{{- set $affinity "podAntiAffinity" $apart | toJson }}
{{- end }}

{{/* A size of leat.conf or Kubernetes in MiB, rounded up. In both, a unit of one letter is decimal. */}}
{{- define "leat.mebibytes" -}}
{{- $text := toString . | lower }}
{{- $number := regexFind "^[0-9.]+(e[+-]?[0-9]+)?" $text }}
{{- $unit := trimPrefix $number $text }}
{{- $bytes := float64 $number }}
{{- range until (get (dict "k" 1 "m" 2 "g" 3 "t" 4) (trunc 1 $unit) | int) }}
{{- $bytes = mulf $bytes (ternary 1000 1024 (eq (len $unit) 1)) }}
{{- end }}
{{- divf $bytes 1048576 | ceil | int64 }}
{{- end }}

{{/* The MiB that leatd and the controller (300 MB) need together; see docs/sizing.md. */}}
{{- define "leat.memoryNeeded" -}}
{{ include "leat.mebibytes" .Values.memory | mulf 1.25 | ceil | add 287 }}
{{- end }}

{{/* Adds a missing request for memory. Kubernetes refuses one above the limit. */}}
{{- define "leat.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- $needed := include "leat.memoryNeeded" . }}
{{- $request := print $needed "Mi" }}
{{- with ($resources.limits).memory }}
{{- if le (include "leat.mebibytes" . | int) (int $needed) }}{{ $request = . }}{{ end }}
{{- end }}
{{- $requests := $resources.requests | default dict }}
{{- if kindIs "invalid" $requests.memory }}{{ $_ := set $requests "memory" $request }}{{ end }}
{{- set $resources "requests" $requests | toJson }}
{{- end }}
