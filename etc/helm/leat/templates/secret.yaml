{{- if not .Values.auth.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "leat.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "leat.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
type: Opaque
data:
  {{- range append (ternary .Values.auth.users list .Values.auth.enabled) "route" }}
  {{ quote . }}: {{ get $old . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
