apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "leat.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
data:
  {{- range until (int .Values.replicas) }}
  {{ include "leat.name" $ }}-{{ . }}.conf: |
    {{- include "leat.config" (list $ .) | nindent 4 }}
  {{- end }}
