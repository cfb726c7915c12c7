{{/* The name leaves room for the suffixes of pods and services in 63 characters. */}}
{{- define "leat.name" -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" .Release.Name) }}
{{- fail "the release's name must begin with a letter and have no dot, because it names services" }}
{{- end }}
{{- ternary .Release.Name (printf "%s-leat" .Release.Name) (contains "leat" .Release.Name) | trunc 46 | trimSuffix "-" -}}
{{- end }}

{{- define "leat.selector" -}}
app.kubernetes.io/name: leat
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "leat.labels" -}}
{{ include "leat.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "leat.domain" -}}
{{ include "leat.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "leat.secret" -}}
{{ .Values.auth.existingSecret | default (include "leat.name" .) }}
{{- end }}
