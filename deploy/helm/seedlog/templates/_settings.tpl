{{/* Most templates in this file return settings as a YAML map. This one turns a map into a properties file. */}}
{{- define "seedlog.properties" -}}
{{- range $name, $value := . }}
{{- /* Without toJson, Helm would print a large number with an exponent. */ -}}
{{ $name }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{ end }}
{{- end }}

{{- define "seedlog.protocol" -}}
{{ if .Values.auth.enabled }}SASL_{{ end }}{{ if .Values.tls.enabled }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* Nodes use PLAIN, because SCRAM credentials are in the metadata log, which a node needs a login to fetch. */}}
{{- define "seedlog.nodeLogin" -}}
org.apache.kafka.common.security.plain.PlainLoginModule required username="seedlog-node" password="${dir:/run/seedlog:password}"
{{- end }}

{{/* The settings that nodes and client commands share. */}}
{{- define "seedlog.commonSettings" }}
config.providers: dir,env
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- if .Values.tls.enabled }}
ssl.truststore.type: PEM
ssl.truststore.location: /etc/seedlog-secrets/tls/ca.crt
{{- end }}
{{- end }}

{{/* The settings of the client commands that run in the release's pods. */}}
{{- define "seedlog.clientSettings" }}
{{- include "seedlog.commonSettings" . }}
{{- $servers := list }}
{{- range until (min 3 .Values.replicas | int) }}
  {{- $servers = append $servers (printf "%s-%d.%s:9094" (include "seedlog.name" $) . (include "seedlog.podDomain" $)) }}
{{- end }}
bootstrap.servers: {{ join "," $servers }}
security.protocol: {{ include "seedlog.protocol" . }}
{{- if .Values.auth.enabled }}
sasl.mechanism: PLAIN
sasl.jaas.config: {{ include "seedlog.nodeLogin" . }};
{{- end }}
{{- end }}

{{/* The settings that the value `settings` may override. */}}
{{- define "seedlog.defaultSettings" }}
{{- $factor := min 3 .Values.replicas }}
{{- range list "default" "offsets.topic" "transaction.state.log" "share.coordinator.state.topic" }}
{{ . }}.replication.factor: {{ $factor }}
{{- end }}
{{- range list "min.insync.replicas" "transaction.state.log.min.isr" "share.coordinator.state.topic.min.isr" }}
{{ . }}: {{ max 1 (sub $factor 1) }}
{{- end }}
{{- if .Values.tls.enabled }}
# No principal comes from the certificate, and its names change with the number of brokers.
ssl.allow.dn.changes: true
ssl.allow.san.changes: true
{{- end }}
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
{{- end }}
{{- if .Values.racks.enabled }}
replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
{{- end }}
{{- end }}

{{/* A broker's address for outside clients. The arguments are the root context and the broker's ID. */}}
{{- define "seedlog.externalAddress" -}}
{{- $id := last . }}
{{- with (first .).Values.external -}}
{{ .host | replace "{id}" (toString $id) | default "${env:HOST_IP}" }}:{{ eq .type "NodePort" | ternary (add .firstNodePort $id) .port }}
{{- end }}
{{- end }}

{{/* A node's identity and listeners. The arguments are the root context and an entry of seedlog.nodes. */}}
{{- define "seedlog.nodeSettings" }}
{{- $ := first . }}
{{- $node := last . }}
{{- $domain := include "seedlog.podDomain" $ }}
{{- $roles := list }}
{{- $listeners := list }}
{{- if $node.broker }}
  {{- $roles = list "broker" }}
  {{- $listeners = list "INTERNAL://:9094" "CLIENT://:9092" }}
{{- end }}
{{- if $node.controller }}
  {{- $roles = append $roles "controller" }}
  {{- $listeners = append $listeners "CONTROLLER://:9093" }}
{{- end }}
{{- $advertised := join "," $listeners | replace "//" (printf "//%s.%s" $node.pod $domain) }}
{{- if and $node.broker $.Values.external.enabled }}
  {{- $listeners = append $listeners "EXTERNAL://:9095" }}
  {{- $advertised = printf "%s,EXTERNAL://%s" $advertised (include "seedlog.externalAddress" (list $ $node.id)) }}
{{- end }}
{{- $controllers := list }}
{{- range include "seedlog.nodes" $ | fromYamlArray }}
  {{- if .controller }}{{ $controllers = append $controllers (printf "%s.%s:9093" .pod $domain) }}{{ end }}
{{- end }}
node.id: {{ $node.id }}
process.roles: {{ join "," $roles }}
listeners: {{ join "," $listeners }}
advertised.listeners: {{ $advertised }}
listener.security.protocol.map: {{ printf "CLIENT:%[1]s,CONTROLLER:%[1]s,INTERNAL:%[1]s,EXTERNAL:%[1]s" (include "seedlog.protocol" $) }}
inter.broker.listener.name: INTERNAL
controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: {{ join "," $controllers }}
controller.quorum.auto.join.enable: {{ $node.controller }}
log.dirs: /var/lib/kafka/data
http.address: ":9644"
{{- if $.Values.racks.enabled }}
broker.rack: ${dir:/run/seedlog:rack}
{{- end }}
{{- end }}

{{/* The arguments are the root context and an entry of seedlog.nodes. */}}
{{- define "seedlog.securitySettings" }}
{{- $ := first . }}
{{- if $.Values.tls.enabled }}
ssl.keystore.type: PEM
ssl.keystore.location: /etc/seedlog-secrets/tls
{{- end }}
{{- if and (last .).broker (include "seedlog.externalTLSSecret" $) }}
listener.name.external.ssl.keystore.type: PEM
listener.name.external.ssl.keystore.location: /etc/seedlog-secrets/external
{{- end }}
{{- if $.Values.auth.enabled }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:seedlog-node{{ range $.Values.auth.users }}{{ if .superUser }};User:{{ .name }}{{ end }}{{ end }}
sasl.mechanism.controller.protocol: PLAIN
sasl.mechanism.inter.broker.protocol: PLAIN
{{- range list "controller" (and (last .).broker "internal") | compact }}
listener.name.{{ . }}.sasl.enabled.mechanisms: PLAIN
listener.name.{{ . }}.plain.sasl.jaas.config: {{ include "seedlog.nodeLogin" $ }} user_seedlog-node="${dir:/run/seedlog:password}";
{{- end }}
{{- end }}
{{- end }}

{{- define "seedlog.bucketSettings" }}
{{- $bucket := .Values.bucket }}
{{- if $bucket.name }}
remote.log.storage.system.enable: true
remote.storage.backup.records.enable: {{ $bucket.backup }}
{{- $service := $bucket.service | default "s3" }}
remote.storage.{{ $service }}.{{ eq $service "azure" | ternary "container" "bucket" }}: {{ quote $bucket.name }}
remote.storage.{{ $service }}.prefix: {{ $bucket.prefix | default (printf "%s/%s" .Release.Namespace (include "seedlog.name" .)) | quote }}
{{- range $name := list "account" "region" "endpoint" }}
{{- with get $bucket $name }}
remote.storage.{{ $service }}.{{ $name }}: {{ quote . }}
{{- end }}
{{- end }}
{{- if $bucket.workloadIdentity }}
remote.storage.{{ $service }}.workload.identity.enable: true
{{- end }}
{{- end }}
{{- end }}

{{- define "seedlog.mirrorSettings" }}
{{- range $name, $source := .Values.mirrorSources }}
mirror.source.{{ $name }}.bootstrap.servers: {{ quote $source.bootstrapServers }}
{{- if $source.caSecret }}
mirror.source.{{ $name }}.ssl.truststore.type: PEM
mirror.source.{{ $name }}.ssl.truststore.location: /etc/seedlog-secrets/mirror-{{ $name }}/ca.crt
{{- end }}
{{- if $source.certificateSecret }}
mirror.source.{{ $name }}.ssl.keystore.type: PEM
mirror.source.{{ $name }}.ssl.keystore.location: /etc/seedlog-secrets/mirror-{{ $name }}
{{- end }}
{{- end }}
{{- end }}

{{/* The user's settings, including those of mirror sources. The arguments are the root context, and "settings" or "secretSettings". */}}
{{- define "seedlog.givenSettings" }}
{{- $values := (first .).Values }}
{{- $field := last . }}
{{- $all := index $values $field | default dict | deepCopy }}
{{- range $source, $fields := $values.mirrorSources }}
  {{- range $name, $value := index $fields $field }}
    {{- $_ := set $all (printf "mirror.source.%s.%s" $source $name) $value }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* The chart's own settings that a separate controller would report as having no effect. */}}
{{- define "seedlog.brokerOnlySettings" }}
- offsets.topic.replication.factor
- remote.storage.backup.records.enable
- share.coordinator.state.topic.min.isr
- share.coordinator.state.topic.replication.factor
- transaction.state.log.min.isr
- transaction.state.log.replication.factor
{{- end }}

{{/* A node's properties file. The arguments are the root context and an entry of seedlog.nodes. */}}
{{- define "seedlog.serverProperties" }}
{{- $ := first . }}
{{- $fixed := print (include "seedlog.nodeSettings" .) (include "seedlog.securitySettings" .) (include "seedlog.commonSettings" $)
      (include "seedlog.bucketSettings" $) (include "seedlog.mirrorSettings" $) | fromYaml }}
{{- $given := include "seedlog.givenSettings" (list $ "settings") | fromYaml }}
{{- range $name, $_ := include "seedlog.givenSettings" (list $ "secretSettings") | fromYaml }}
  {{- $_ := set $given $name (printf "${dir:/etc/seedlog-secrets:%s}" $name) }}
{{- end }}
{{- $all := include "seedlog.defaultSettings" $ | fromYaml | merge (deepCopy $fixed) }}
{{- if not (last .).broker }}
  {{- range include "seedlog.brokerOnlySettings" $ | fromYamlArray }}{{ $_ := unset $all . }}{{ end }}
{{- end }}
{{- range $name, $value := $given }}
  {{- if or (hasKey $fixed $name) (has $name (list "broker.id" "controller.quorum.voters" "log.dir" "metadata.log.dir")) }}
    {{- fail (printf "the chart controls the setting %s: remove it, and see values.yaml for the matching option" $name) }}
  {{- end }}
  {{- $_ := set $all $name $value }}
{{- end }}
{{- include "seedlog.properties" $all }}
{{- end }}
