{{- define "seedlog.nodeRules" }}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ include "seedlog.name" . }}-identity], verbs: [get, create, patch]}
{{- if .Values.auth.enabled }}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ include "seedlog.name" . }}-node-login], verbs: [get, create, patch]}
{{- end }}
{{- end }}

{{- include "seedlog.account" (dict "root" . "suffix" "" "rules" (include "seedlog.nodeRules" .) "annotations" .Values.serviceAccount.annotations) }}
{{- if .Values.racks.enabled }}
{{- $role := printf "%s:%s:racks" .Release.Namespace (include "seedlog.name" .) | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{ include "seedlog.labels" (list .) }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{ include "seedlog.labels" (list .) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "seedlog.name" . }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
