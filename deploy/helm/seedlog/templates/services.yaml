apiVersion: v1
kind: Service
{{ include "seedlog.metadata" (list . "") }}
spec:
  selector:
    {{- include "seedlog.nodeLabels" . | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: kafka, port: 9092}
---
apiVersion: v1
kind: Service
{{ include "seedlog.metadata" (list . "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # the nodes must find each other to become ready
  selector:
    {{- include "seedlog.nodeLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: internal, port: 9094}
    - {name: http, port: 9644}
{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- range $id := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
{{ include "seedlog.metadata" (list $ (printf "-external-%d" $id)) }}
  annotations: {{ toJson $external.annotations | replace "{id}" (toString $id) }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true  # a broker that is still catching up may already lead some partitions
  {{- if ne $external.type "ClusterIP" }}
  externalTrafficPolicy: {{ $external.externalTrafficPolicy }}
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ include "seedlog.name" $ }}-{{ $id }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
