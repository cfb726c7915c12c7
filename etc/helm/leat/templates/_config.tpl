{{/* The leat.conf of one pod. The argument is a list of the root and the pod's index. */}}
{{- define "leat.config" -}}
{{- $root := first . }}
{{- $index := last . }}
{{- $values := $root.Values }}
{{- $name := include "leat.name" $root }}
{{- $domain := include "leat.domain" $root }}
{{- $host := printf "%s-%d.%s" $name $index $domain }}
{{- $protocol := ternary "PLAINTEXT" "SSL" (empty $values.tls.secretName) }}
{{- if $values.auth.enabled }}{{ $protocol = printf "SASL_%s" $protocol }}{{ end -}}
server_name: "{{ $name }}-{{ $index }}"
cores: {{ $values.cores }}
memory: {{ $values.memory }}
listen: "0.0.0.0:4222"
schema_registry: "0.0.0.0:8081"
{{- if $values.tls.secretName }}
https: "0.0.0.0:8222"
tls { cert_file: "/etc/leat/tls/tls.crt", key_file: "/etc/leat/tls/tls.key" }
{{- else }}
http: "0.0.0.0:8222"
{{- end }}
{{- /* Without a login, a request must name the pod or a service. */}}
monitoring { hosts: [".{{ $root.Release.Namespace }}.svc", ".{{ $root.Release.Namespace }}.svc.{{ $values.clusterDomain }}"] }
{{- if $values.auth.enabled }}
authorization {
  {{- if $values.auth.storedUsers }}
  stored_users: true
  {{- end }}
  {{- if has "route" $values.auth.users }}{{ fail "auth.users cannot contain route, which names the password between the nodes" }}{{ end }}
  users: $LOGINS
}
{{- end }}
jetstream { store_dir: "/var/lib/leat/data" }
cluster {
  name: "{{ $name }}"
  listen: "0.0.0.0:6222"
  advertise: "{{ $host }}:6222"
  no_advertise: true
  authorization { user: route, password: $ROUTE_PASSWORD }
  {{- if $values.tls.nodesSecretName }}
  tls {
    cert_file: "/etc/leat/nodes/tls.crt"
    key_file: "/etc/leat/nodes/tls.key"
    ca_file: "/etc/leat/nodes/ca.crt"
  }
  {{- end }}
  {{- /* The first three suffice, so that adding a node restarts no other. */}}
  routes: [
    {{- range until 3 }}
    "nats://{{ $name }}-{{ . }}.{{ $domain }}:6222"
    {{- end }}
  ]
}
kafka {
  {{- with $values.external }}
  {{- if .enabled }}
  {{- $isNodePort := eq .type "NodePort" }}
  {{- $hasOneHost := and $isNodePort (eq (len .hosts) 1) }}
  {{- if and (not $hasOneHost) (lt (len .hosts) (int $values.replicas)) }}
  {{- fail "external.hosts needs one host for each replica, or a single host with NodePort" }}
  {{- end }}
  {{- if and $isNodePort (gt (add (max .kafkaNodePort .natsNodePort) $values.replicas) 65536) }}
  {{- fail "the node ports of the last pod exceed 65535" }}
  {{- end }}
  {{- if not $values.auth.enabled }}
  {{- fail "external.enabled needs auth.enabled, because every client could read and delete all data" }}
  {{- end }}
  listeners: "INTERNAL://[::]:9092,EXTERNAL://[::]:9094"
  advertised.listeners: "INTERNAL://{{ $host }}:9092,EXTERNAL://{{ index .hosts (ternary 0 $index $hasOneHost) }}:{{ ternary (add .kafkaNodePort $index) 9094 $isNodePort }}"
  listener.security.protocol.map: "INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}"
  {{- else }}
  listeners: "INTERNAL://[::]:9092"
  advertised.listeners: "INTERNAL://{{ $host }}:9092"
  listener.security.protocol.map: "INTERNAL:{{ $protocol }}"
  {{- end }}
  {{- end }}
  {{- if $values.auth.enabled }}
  nats_users: true
  {{- if $values.auth.acls }}
  {{- range $values.auth.admins }}
  {{- if not (has . $values.auth.users) }}{{ fail (printf "auth.admins names %s, who is not in auth.users" .) }}{{ end }}
  {{- end }}
  authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  super.users: "User:{{ join ";User:" $values.auth.admins }}"
  {{- end }}
  {{- end }}
  {{- if ($values.zones).racks }}
  {{- if semverCompare "<1.35.0-0" $root.Capabilities.KubeVersion.Version }}
  {{- fail "zones.racks needs Kubernetes 1.35, which labels each pod with its zone" }}
  {{- end }}
  broker.rack: $POD_RACK
  {{- end }}
  {{- /* helm upgrade --reuse-values leaves the value unset. A later line of kafkaConfig wins. */}}
  leat.audit.log: {{ ne (toString $values.auditLog) "false" }}
  {{- with $values.kafkaConfig }}{{ trim . | nindent 2 }}{{ end }}
}
{{- with $values.bucket }}
{{- if .url }}
{{- if not (or .secretName .config $values.serviceAccountName $values.env) }}
{{- fail "bucket.url needs credentials: set bucket.secretName or serviceAccountName, or name a source in bucket.config or env" }}
{{- end }}
bucket {
  url: {{ quote .url }}
  path_style: {{ .pathStyle }}
  {{- with .region }}
  region: {{ quote . }}
  {{- end }}
  {{- with .endpoint }}
  endpoint: {{ quote . }}
  {{- end }}
  {{- with .config }}{{ trim . | nindent 2 }}{{ end }}
}
{{- else if or .region .endpoint .secretName .config }}
{{- fail "the values in bucket need bucket.url" }}
{{- end }}
{{- end }}
{{- with $values.config }}{{ trim . | nindent 0 }}{{ end }}
{{- end }}
