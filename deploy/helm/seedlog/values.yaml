# docs/kubernetes.md has the procedures that go with these values.

# No image is published. Build deploy/Dockerfile, and push the result to your registry.
image:
  repository: seedlog
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

# The number of brokers. Their IDs begin at 0. A lower number is refused until the brokers are decommissioned.
replicas: 3

# The memory budgets follow the memory limit, which should be at least 512Mi. The page cache counts towards it.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# These values apply to new volumes. To change them, follow "Grow the volumes" in docs/kubernetes.md.
storage:
  size: 20Gi
  className: ""  # empty for the default class

controllers:
  # The number of voters. It can be raised, but not lowered. Unless they are separate, the voters are at most the
  # largest odd number of brokers.
  replicas: 3
  # If false, the first brokers are also the controllers. If true, the controllers have their own pods, with IDs
  # from 1000 and the resources and storage below. An upgrade cannot change this value.
  separate: false
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 1Gi}
  storage:
    size: 5Gi
    className: ""

# Settings for all nodes, such as `num.partitions: 6`. With three or more brokers, the chart's defaults are a
# replication factor of 3 and min.insync.replicas=2. Only a new cluster takes min.insync.replicas from here; later,
# use `seedlog config alter`. With separate controllers, the role that does not read a setting may log that it has no
# effect there.
settings: {}
# Settings that a starting pod reads from Secrets, such as `delegation.token.secret.key: {name: tokens, key: key}`.
secretSettings: {}

# TLS on all Kafka listeners. Set either existingSecret or certManager.issuerRef.
tls:
  enabled: false
  existingSecret: ""  # has tls.key, tls.crt and ca.crt
  caSecret: ""  # takes ca.crt from this Secret instead
  certManager:
    issuerRef: {}  # such as {name: my-ca, kind: ClusterIssuer}
    extraDnsNames: []

# SCRAM logins and ACLs. A user may do only what its ACLs allow.
auth:
  enabled: false
  users:
    - {name: admin, superUser: true}
  # - name: shop
  #   passwordSecret: {name: shop, key: password}  # by default, generated in the Secret NAME-user-shop
  #   acls:  # an entry may also have `deny: true`, and an IP address or range as `host`
  #     - {resource: topic, name: orders, operations: [read, write]}
  #     - {resource: group, name: shop-, prefixed: true, operations: [read]}

# The text of a file for `seedlog apply`, with topics, settings, ACLs and quotas: --set-file apply=cluster.yaml
apply: ""

# A schema registry at the Service NAME-registry, port 8081. It follows `tls`, `auth`, priorityClassName and
# networkPolicy.clientsFrom.
registry:
  enabled: false
  replicas: 2
  resources: {}  # merged into requests of 50m and 128Mi, and a memory limit of 1Gi
  podLabels: {}
  podAnnotations: {}

# A Service for each broker, for clients outside Kubernetes. In host and annotations, {id} stands for the broker's ID.
external:
  enabled: false
  type: LoadBalancer  # or NodePort, or ClusterIP behind your own gateway
  host: ""  # such as kafka-{id}.example.com; with NodePort and no TLS, the default is the Kubernetes node's address
  port: 9095
  firstNodePort: 30092  # with NodePort, broker N has this port plus N
  annotations: {}
  loadBalancerSourceRanges: []
  externalTrafficPolicy: Cluster  # only with Local do ACLs and the audit trail see the client's address
  allowAnonymous: false  # must be true if auth.enabled is false
  # A certificate for outside clients only, such as one from a public CA. It needs tls.enabled. By default, they get
  # the nodes' certificate.
  tls:
    existingSecret: ""  # has tls.key and tls.crt
    certManager:
      issuerRef: {}
      extraDnsNames: []

# Sets broker.rack to a label of the pod's Kubernetes node, and spreads the pods over the racks. This creates a
# ClusterRole that may read nodes.
racks:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

# The object store for tiered storage and the backup.
bucket:
  service: ""  # s3 (the default), azure or gcs
  name: ""  # on Azure, the container
  account: ""  # only Azure
  region: ""  # only S3
  endpoint: ""  # empty for the service's public cloud
  prefix: ""  # by default NAMESPACE/NAME
  credentialsSecret: ""  # has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_KEY; or use serviceAccount.annotations
  workloadIdentity: false  # only Azure and GCS: allows the identity in serviceAccount.annotations
  backup: false  # backs up the records of all topics

# Clusters whose topics can be mirrored.
mirrorSources: {}
#  old:
#    bootstrapServers: kafka-1.example.com:9093
#    caSecret: old-ca  # has ca.crt
#    certificateSecret: ""  # has tls.key and tls.crt, for mutual TLS
#    settings: {security.protocol: SASL_SSL, sasl.mechanism: SCRAM-SHA-512}
#    secretSettings:
#      sasl.jaas.config: {name: old-login, key: jaas}

# Objects for the Prometheus Operator and for Grafana's sidecar. The rules and the dashboard cover all clusters, so
# enable them in one release only.
monitoring:
  podMonitor: false
  rules: false
  kafkaRules: false  # records the metrics under Kafka's names; the PodMonitor then adds the labels that Strimzi's dashboards select
  manualURL: ""  # where you serve the folder docs, for the alerts' links to their runbooks
  dashboard: false
  interval: 15s
  labels: {}  # the labels that your Prometheus selects

# Only this release's pods may reach the controller and inter-broker ports.
networkPolicy:
  enabled: true
  clientsFrom: []  # an empty list of peers admits everybody
  # An empty list admits everybody if auth.enabled is false. Otherwise it admits this release's pods and, with
  # monitoring.podMonitor, the Prometheus Operator's servers and agents in any namespace.
  metricsFrom: []

# Holds each new pod in its init container, so that offline commands can use the volume.
maintenance: false

clusterDomain: cluster.local
logFormat: text  # or json; only for the nodes
# Time for DNS caches to learn the address of a restarted pod. Unless it is 0, a pod is also not ready until 5 seconds
# after that time, which holds back a drain.
minReadySeconds: 30
terminationGracePeriodSeconds: 180
serviceAccount:
  annotations: {}
# Labels for all objects and pods, except the PersistentVolumeClaims.
commonLabels: {}
# Leaves runAsUser, runAsGroup and fsGroup out of podSecurityContext, so that OpenShift assigns them.
openshift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# How the brokers, and separate controllers among themselves, are spread over Kubernetes nodes:
#   OnePerHost      never two on one node
#   ScheduleAnyway  as evenly as possible; use this if you have fewer nodes than brokers, such as one
#   DoNotSchedule   evenly, which allows two on one node once every node has one
# If it is empty, a new cluster gets OnePerHost and keeps it. Other clusters get ScheduleAnyway.
hostSpread: ""
nodeSelector: {}
tolerations: []

# These values apply to brokers and controllers, but not to the hooks' Jobs.
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The pods of the hooks' Jobs. In a service mesh, switch off sidecar injection here, or the Jobs may never end.
hooks:
  resources: {}  # merged into requests of 50m and 64Mi, and a memory limit of 512Mi
  affinity: {}
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
