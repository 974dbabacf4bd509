{{- define "seedlog.syncUsersRules" }}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ include "seedlog.name" . }}-managed-users], verbs: [get, create, patch]}
{{- range include "seedlog.users" . | fromJsonArray }}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote .secret }}], verbs: [get{{ if not .key }}, create, patch{{ end }}]}
{{- end }}
{{- end }}

{{- if and (or .Values.auth.enabled .Values.apply) (not .Values.maintenance) }}
{{- $name := include "seedlog.name" . }}
{{- $users := include "seedlog.users" . }}
{{- /* The ConfigMap's name follows its content, so that the Job cannot get an old list from the kubelet's cache. */}}
{{- $suffix := print "-users-" (print $users (.Values.apply | default "") | sha256sum | trunc 10) }}
{{- include "seedlog.account" (dict "root" . "suffix" "-sync-users" "rules" (include "seedlog.syncUsersRules" .)) }}
---
apiVersion: v1
kind: ConfigMap
{{ include "seedlog.metadata" (list . $suffix) }}
data:
  users.json: {{ quote $users }}
{{- with .Values.apply }}
binaryData:
  apply.yaml: {{ b64enc . | quote }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
{{ include "seedlog.metadata" (list . "-sync-users") }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 1800
  ttlSecondsAfterFinished: 3600
  template:
    {{- $args := list }}
    {{- if .Values.auth.enabled }}
    {{- $args = list "--file=/input/users.json" (printf "--state=%s-managed-users" $name) }}
    {{- end }}
    {{- if .Values.apply }}
    {{- $args = append $args "--apply=/input/apply.yaml" }}
    {{- end }}
    {{- include "seedlog.jobPod" (dict "root" . "command" "sync-users" "args" $args "optional" (not .Values.auth.enabled) "input" (print $name $suffix)) | nindent 4 }}
{{- end }}
