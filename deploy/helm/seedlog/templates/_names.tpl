{{/* The prefix of all object names. */}}
{{- define "seedlog.name" -}}
{{ .Release.Name }}{{ if not (contains "seedlog" .Release.Name) }}-seedlog{{ end }}
{{- end }}

{{/* The DNS domain that has a name for each pod. */}}
{{- define "seedlog.podDomain" -}}
{{ include "seedlog.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "seedlog.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "seedlog.name" .)) }}
{{- end }}

{{/* The labels of all objects, including the hooks' pods. */}}
{{- define "seedlog.labels" -}}
app.kubernetes.io/name: seedlog
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* The labels that select brokers and controllers. */}}
{{- define "seedlog.nodeLabels" -}}
{{ include "seedlog.labels" . }}
seedlog/node: "true"
{{- end }}

{{/* An object's metadata, which ends with its labels. The arguments are the root context and the name's suffix. */}}
{{- define "seedlog.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "seedlog.name" $ }}{{ last . }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "seedlog.labels" $ | nindent 4 }}
{{- end }}

{{/* A YAML list of all nodes, with the controllers first. */}}
{{- define "seedlog.nodes" -}}
{{- $name := include "seedlog.name" . }}
{{- $voters := int .Values.controllers.replicas }}
{{- $separate := .Values.controllers.separate }}
{{- if not $separate }}
  {{- /* An even number of voters tolerates no more failures than one voter less. */}}
  {{- $voters = min $voters (sub .Values.replicas (sub 1 (mod .Values.replicas 2))) | int }}
{{- else }}
{{- range until $voters }}
- {pod: {{ $name }}-controller-{{ . }}, id: {{ add 1000 . }}, controller: true}
{{- end }}
{{- end }}
{{- range until (int .Values.replicas) }}
- {pod: {{ $name }}-{{ . }}, id: {{ . }}, broker: true, controller: {{ and (not $separate) (lt . $voters) }}}
{{- end }}
{{- end }}

{{/* A JSON object with the IDs of the brokers and of the controllers. */}}
{{- define "seedlog.nodeIDs" -}}
{{- $controllers := list }}
{{- range include "seedlog.nodes" . | fromYamlArray }}
  {{- if .controller }}{{ $controllers = append $controllers .id }}{{ end }}
{{- end }}
{{- dict "brokers" (until (int .Values.replicas)) "controllers" $controllers | toJson }}
{{- end }}

{{/* The JSON file for `seedlog kubernetes sync-users`. A user without a key gets a generated password. */}}
{{- define "seedlog.users" -}}
{{- $users := list }}
{{- range .Values.auth.users }}
  {{- $secret := .passwordSecret | default (dict "name" (printf "%s-user-%s" (include "seedlog.name" $) .name)) }}
  {{- $users = append $users (dict "name" .name "secret" $secret.name "key" $secret.key "acls" .acls) }}
{{- end }}
{{- toJson $users }}
{{- end }}
