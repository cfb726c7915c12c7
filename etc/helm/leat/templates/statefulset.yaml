{{- $name := include "leat.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.secretName) }}
{{- include "leat.requireReady" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-pods
  # No pod is healthy before the first three run. An upgrade still replaces one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "leat.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "leat.labels" . | nindent 8 }}
      annotations:
        {{- /* Only the hosts of the first three pods count, so that adding a node restarts no other. */}}
        {{- $hosts := .Values.external.hosts }}
        checksum/config: {{ print (include "leat.config" (list . 0)) (slice $hosts 0 (min 3 (len $hosts))) | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      enableServiceLinks: false
      # The pod's first process then collects the processes that a controller leaves.
      shareProcessNamespace: true
      # At SIGTERM, a node hands over its partitions and then stops its controller.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        {{- with .Values.userId }}
        runAsUser: {{ int . }}
        runAsGroup: {{ int . }}
        fsGroup: {{ int . }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ include "leat.affinity" . }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread }}
          labelSelector:
            matchLabels: {{- include "leat.selector" . | nindent 14 }}
        {{- if eq (toString (.Values.zones).spread) "DoNotSchedule" }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "leat.selector" . | nindent 14 }}
        {{- end }}
      containers:
        - name: leat
          image: "{{ required "image.repository must name your copy of the image leat:cluster" .Values.image.repository }}:{{ .Values.image.tag }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [leatd, --config, "/etc/leat/config/$(POD_NAME).conf"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # leatd parses the value of a variable, so each text is passed on in quotes.
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: POD_RACK, value: "'$(POD_ZONE)'"}
            - name: ROUTE_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "leat.secret" . | quote }}, key: route}}
            - {name: ROUTE_PASSWORD, value: "'$(ROUTE_SECRET)'"}
            {{- $logins := list }}
            {{- range $number, $user := ternary .Values.auth.users list .Values.auth.enabled }}
            - name: SECRET_{{ $number }}
              valueFrom: {secretKeyRef: {name: {{ include "leat.secret" $ | quote }}, key: {{ quote $user }}}}
            - {name: PASSWORD_{{ $number }}, value: "'$(SECRET_{{ $number }})'"}
            {{- $logins = append $logins (printf "{user: %q, password: $PASSWORD_%d}" $user $number) }}
            {{- end }}
            # The names stay with their passwords in the pod, because the ConfigMap changes before it.
            - {name: LOGINS, value: {{ join ", " $logins | printf "[%s]" | quote }}}
            {{- with $secret := .Values.bucket.secretName }}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ . }}
              valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: {{ . }}}}
            {{- end }}
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: nats, containerPort: 4222}
            - {name: console, containerPort: 8222}
            - {name: registry, containerPort: 8081}
            - {name: routes, containerPort: 6222}
            - {name: controller, containerPort: 6223}
            - {name: replication, containerPort: 6224}
          # This holds an upgrade back until the pod's replicas are in sync, which can take hours
          # for an empty volume. The other probes ignore the majority, which no restart restores.
          startupProbe:
            httpGet: {path: "/healthz?js-server-only=true&caught-up=true&allow-full-disk=true", port: console, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280
          # A node with a full disk still serves readers, and lets records be deleted.
          readinessProbe:
            httpGet: {path: "/healthz?js-server-only=true&allow-full-disk=true", port: console, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          # This page fails only if leatd does not respond. The kernel would accept a connection even then.
          livenessProbe:
            httpGet: {path: /, port: console, scheme: {{ $scheme }}}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{ include "leat.resources" . }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/leat}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/leat/config, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/leat/tls, readOnly: true}
            {{- end }}
            {{- if .Values.tls.nodesSecretName }}
            - {name: nodes, mountPath: /etc/leat/nodes, readOnly: true}
            {{- end }}
            {{- range $number, $secret := .Values.secrets }}
            - {name: secret-{{ $number }}, mountPath: "/etc/leat/secrets/{{ $secret }}", readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        {{- with .Values.tls.secretName }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
        {{- with .Values.tls.nodesSecretName }}
        - {name: nodes, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
        {{- range $number, $secret := .Values.secrets }}
        - {name: secret-{{ $number }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
