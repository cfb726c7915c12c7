{{- $name := include "leat.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  selector: {{- include "leat.selector" . | nindent 4 }}
  # A session of the console exists only on the node at which the user has logged in.
  sessionAffinity: ClientIP
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: nats, port: 4222, targetPort: nats}
    - {name: console, port: 8222, targetPort: console}
    - {name: registry, port: 8081, targetPort: registry}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # The pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "leat.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: routes, port: 6222, targetPort: routes}
    - {name: controller, port: 6223, targetPort: controller}
    - {name: replication, port: 6224, targetPort: replication}
{{- $external := .Values.external }}
{{- range until (ternary (int .Values.replicas) 0 $external.enabled) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "leat.labels" $ | nindent 4 }}
  annotations: {{- toYaml $external.annotations | nindent 4 }}
spec:
  type: {{ $external.type }}
  # A node leads partitions before its startup probe succeeds.
  publishNotReadyAddresses: true
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: kafka
      port: 9094
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.kafkaNodePort . }}
      {{- end }}
    - name: nats
      port: 4222
      targetPort: nats
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.natsNodePort . }}
      {{- end }}
{{- end }}
