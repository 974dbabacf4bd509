# A namespace with quotas and policies on OpenShift, and a public certificate for outside clients.
openshift: true
commonLabels: {team: payments}
podLabels: {tier: nodes}
hooks:
  resources: {limits: {cpu: 500m}}
  podLabels: {sidecar.istio.io/inject: "false"}
  podAnnotations: {linkerd.io/inject: disabled}
  priorityClassName: high
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [amd64]}]}]
controllers: {separate: true}
racks: {enabled: true}
monitoring: {podMonitor: true, rules: true, kafkaRules: true, dashboard: true, labels: {team: payments, release: prometheus}}
auth: {enabled: true}
tls:
  enabled: true
  certManager:
    issuerRef: {name: private}
external:
  enabled: true
  host: kafka-{id}.outside.test
  tls:
    certManager:
      issuerRef: {name: public}
