# The options that secure.yaml leaves out.
replicas: 2
controllers: {separate: true}
settings: {log.retention.bytes: 10000000000, auto.create.topics.enable: false}
secretSettings:
  delegation.token.secret.key: {name: tokens, key: key}
tls:
  enabled: true
  certManager:
    issuerRef: {name: ca, kind: ClusterIssuer}
auth:
  enabled: true
  users:
    - {name: admin, superUser: true, passwordSecret: {name: seedlog-options-user-admin, key: password}}
external:
  enabled: true
  host: kafka-{id}.outside.test
  annotations: {external-dns.alpha.kubernetes.io/hostname: "kafka-{id}.outside.test"}
racks: {enabled: true}
bucket: {name: logs, region: test-1, endpoint: "http://10.77.0.1:8333", credentialsSecret: s3, backup: true}
extraEnv:
  - {name: AWS_EC2_METADATA_DISABLED, value: "true"}
mirrorSources:
  old:
    bootstrapServers: seedlog-source.test.svc.cluster.local:9092
    caSecret: certificate
    certificateSecret: certificate
    settings: {security.protocol: SASL_SSL, sasl.mechanism: SCRAM-SHA-512}
    secretSettings:
      sasl.jaas.config: {name: source-login, key: jaas}
monitoring: {podMonitor: true, rules: true, dashboard: true, labels: {release: prometheus}}
networkPolicy:
  clientsFrom: [{podSelector: {}}]
logFormat: json
