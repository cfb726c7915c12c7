{{- if .Values.disruptionBudget }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "leat.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "leat.selector" . | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "leat.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "leat.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9092}, {port: 9094}, {port: 4222}, {port: 8222}, {port: 8081}]
    - from:
        - podSelector:
            matchLabels: {{- include "leat.selector" . | nindent 14 }}
      ports: [{port: 6222}, {port: 6223}, {port: 6224}]
{{- end }}
