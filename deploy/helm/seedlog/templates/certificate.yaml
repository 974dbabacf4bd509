{{- if .Values.tls.certManager.issuerRef.name }}
{{- $name := include "seedlog.name" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $hosts := list (print "*." (include "seedlog.podDomain" .)) $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) }}
{{- if .Values.external.enabled }}
  {{- range until (int .Values.replicas) }}
    {{- $hosts = append $hosts (replace "{id}" (toString .) $.Values.external.host) }}
  {{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "seedlog.metadata" (list . "") }}
spec:
  secretName: {{ include "seedlog.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.certManager.issuerRef }}
  commonName: {{ $name }}
  dnsNames:
    {{- concat $hosts .Values.tls.certManager.extraDnsNames | uniq | toYaml | nindent 4 }}
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey: {encoding: PKCS8, rotationPolicy: Always}
{{- end }}
