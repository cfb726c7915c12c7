{{- if not .Values.auth.existingSecret }}
{{- /* With a connection to Kubernetes, even an empty list is an object with fields. */}}
{{- if not (or .Values.auth.newPasswords (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- fail "The chart cannot read its secret, as under helm template or Argo CD, and would replace all passwords each time. Name your own secret in auth.existingSecret. To only look at the output, add --set auth.newPasswords=true." }}
{{- end }}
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
