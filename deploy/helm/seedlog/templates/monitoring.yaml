{{- /* The entries of files/ are symbolic links into deploy/monitoring. `helm package` stores their content. */}}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "seedlog.metadata" (list . "" $monitoring.labels) }}
spec:
  selector:
    matchLabels:
      {{- include "seedlog.nodeLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ $monitoring.interval }}
      relabelings:
        # The rules expect one job for each cluster, with a name that starts with "seedlog".
        - {action: replace, targetLabel: job, replacement: seedlog/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        {{- if $monitoring.kafkaRules }}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: {{ include "seedlog.name" . }}}
        - {action: replace, targetLabel: strimzi_io_name, replacement: {{ include "seedlog.name" . }}-kafka}
        {{- end }}
{{- end }}
{{- if $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "seedlog.metadata" (list . "" $monitoring.labels) }}
spec:
  {{- .Files.Get "files/rules.yaml" | replace "runbook_url: docs/" (printf "runbook_url: %s/" ($monitoring.manualURL | default "docs" | trimSuffix "/")) | nindent 2 }}
{{- end }}
{{- if $monitoring.kafkaRules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "seedlog.metadata" (list . "-kafka" $monitoring.labels) }}
spec:
  {{- /* A recorded counter must be evaluated once for each scrape, or irate() gives zero and double rates. */}}
  {{- regexReplaceAll "(?m)^(  - name: .*)$" (.Files.Get "files/kafka-rules.yaml") (printf "${1}\n    interval: %s" $monitoring.interval) | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
{{ include "seedlog.metadata" (list . "-dashboard" (dict "grafana_dashboard" "1")) }}
data:
  seedlog.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
