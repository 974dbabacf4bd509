{{- /* Refuses combinations of values with a clearer message than the schema could give. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,40}$" (include "seedlog.name" .)) }}
  {{- fail "the release's name must begin with a letter, have no dots, and have at most 33 characters besides \"-seedlog\"" }}
{{- end }}

{{- with .Values.tls }}
  {{- $sources := list .existingSecret .certManager.issuerRef.name | compact | len }}
  {{- if and .enabled (ne $sources 1) }}
    {{- fail "tls.enabled needs either tls.existingSecret or tls.certManager.issuerRef.name" }}
  {{- else if and (not .enabled) (or $sources .caSecret) }}
    {{- fail "a certificate is configured, but tls.enabled is false" }}
  {{- end }}
{{- end }}

{{- $seen := dict }}
{{- range .Values.auth.users }}
  {{- if hasKey $seen .name }}
    {{- fail (printf "auth.users lists %s twice" .name) }}
  {{- else if and (not $.Values.auth.enabled) (or .acls .passwordSecret (ne .name "admin")) }}
    {{- fail "auth.users is set, but auth.enabled is false" }}
  {{- else if not (or .passwordSecret (regexMatch "^[a-z0-9]+([.-][a-z0-9]+)*$" .name)) }}
    {{- fail (printf "user %s needs a passwordSecret, because its name cannot be part of a Secret's name" .name) }}
  {{- end }}
  {{- $_ := set $seen .name true }}
{{- end }}

{{- $external := .Values.external }}
{{- if $external.enabled }}
  {{- if not (or .Values.auth.enabled $external.allowAnonymous) }}
    {{- fail "external.enabled would give everybody full access: set auth.enabled or external.allowAnonymous" }}
  {{- else if and (ne $external.type "NodePort") (not (contains "{id}" $external.host)) }}
    {{- fail "external.host must contain {id}, because each broker needs its own address" }}
  {{- else if and .Values.tls.enabled (not $external.host) }}
    {{- fail "with TLS, external.host must be a name in the certificate" }}
  {{- end }}
{{- end }}

{{- if include "seedlog.externalTLSSecret" . }}
  {{- if not (and $external.enabled .Values.tls.enabled) }}
    {{- fail "external.tls needs external.enabled and tls.enabled" }}
  {{- else if and $external.tls.existingSecret (dig "certManager" "issuerRef" "name" "" $external.tls) }}
    {{- fail "set either external.tls.existingSecret or external.tls.certManager.issuerRef.name, not both" }}
  {{- end }}
{{- end }}
{{- $certManager := dig "tls" "certManager" dict $external }}
{{- if and (or $certManager.issuerRef $certManager.extraDnsNames) (not (dig "issuerRef" "name" "" $certManager)) }}
  {{- fail "external.tls.certManager needs issuerRef.name" }}
{{- end }}

{{- range $name, $value := .Values.bucket }}
  {{- if and $value (not $.Values.bucket.name) }}
    {{- fail (printf "bucket.%s needs bucket.name" $name) }}
  {{- end }}
{{- end }}
{{- $service := .Values.bucket.service | default "s3" }}
{{- range $name := get (dict "s3" (list "account" "workloadIdentity") "azure" (list "region") "gcs" (list "account" "region")) $service }}
  {{- if get $.Values.bucket $name }}
    {{- fail (printf "bucket.%s does not apply to bucket.service=%s" $name $service) }}
  {{- end }}
{{- end }}
{{- if and (eq $service "azure") (not .Values.bucket.account) }}
  {{- fail "bucket.service=azure needs bucket.account" }}
{{- end }}

{{- range $name, $source := .Values.mirrorSources }}
  {{- if and (or $source.caSecret $source.certificateSecret) (not (dig "settings" "security.protocol" "" $source | upper | hasSuffix "SSL")) }}
    {{- fail (printf "the mirror source %s has certificates, so its security.protocol must be SSL or SASL_SSL" $name) }}
  {{- end }}
{{- end }}

{{- range $name, $value := include "seedlog.givenSettings" (list . "settings") | fromYaml }}
  {{- if regexMatch "(password|passphrase|secret|secret\\.key|keystore\\.key|jaas\\.config)$" $name }}
    {{- fail (printf "%s would be stored in a ConfigMap: move it to secretSettings" $name) }}
  {{- else if and (kindIs "float64" $value) (gt $value 9e15) }}
    {{- fail (printf "Helm would round the value of %s: write it in quotes, or use --set-string" $name) }}
  {{- end }}
{{- end }}
