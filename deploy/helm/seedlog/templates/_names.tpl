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

{{/* The Secret with the certificate for outside clients, or nothing if they get the nodes' certificate. */}}
{{- define "seedlog.externalTLSSecret" -}}
{{- if dig "tls" "certManager" "issuerRef" "name" "" .Values.external -}}
{{ include "seedlog.name" . }}-external-tls
{{- else -}}
{{ dig "tls" "existingSecret" "" .Values.external }}
{{- end }}
{{- end }}

{{/* The labels that select all pods, including those of the hooks. An upgrade cannot change a selector. */}}
{{- define "seedlog.releaseLabels" -}}
app.kubernetes.io/name: seedlog
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* The labels that select brokers and controllers. */}}
{{- define "seedlog.nodeLabels" -}}
{{ include "seedlog.releaseLabels" . }}
seedlog/node: "true"
{{- end }}

{{/* The labels of an object or a pod, as JSON. The arguments are the root context and any maps of further labels. */}}
{{- define "seedlog.labels" -}}
{{- $ := first . }}
{{- $labels := deepCopy ($.Values.commonLabels | default dict) }}
{{- range append (rest .) (include "seedlog.releaseLabels" $ | fromYaml) }}
  {{- range $name, $value := . }}{{ $_ := set $labels $name $value }}{{ end }}
{{- end }}
{{- toJson $labels }}
{{- end }}

{{/*
The metadata of the ConfigMaps and Secrets that pods and cert-manager create, as JSON. Without the annotations,
Argo CD could take the instance label for its own, and prune the cluster ID and the passwords.
*/}}
{{- define "seedlog.generatedMetadata" -}}
{{- $keep := dict "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
{{- dict "labels" (include "seedlog.labels" (list .) | fromJson) "annotations" $keep | toJson }}
{{- end }}

{{/* An object's metadata, in block style. The arguments are the root context, the name's suffix and any maps of further labels. */}}
{{- define "seedlog.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "seedlog.name" $ }}{{ index . 1 }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "seedlog.labels" (prepend (rest (rest .)) $) }}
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

{{/* Describes the claim template that a `storage` value gives. The hook compares this text with the installed one. */}}
{{- define "seedlog.storage" -}}
{{ .size }}{{ with .className }} of class {{ . }}{{ end }}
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
