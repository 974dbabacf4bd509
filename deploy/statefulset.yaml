# Three nodes for Kubernetes 1.28 or later. Clients in the cluster connect to seedlog.NAMESPACE.svc:9092.
# Before applying it, set the image, CLUSTER_ID and the size of the volumes.
apiVersion: v1
kind: Service
metadata:
  name: seedlog
  labels: {app.kubernetes.io/name: seedlog}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # the nodes must find each other to become ready
  selector: {app.kubernetes.io/name: seedlog}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
# The controller port has no authentication, so only the nodes may reach it. This needs a network plugin
# that enforces policies. Ports that are not listed here are closed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: seedlog
  labels: {app.kubernetes.io/name: seedlog}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: seedlog}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: seedlog}
      ports:
        - {protocol: TCP, port: 9093}
    - ports:  # from anywhere; add `from` to admit only your clients and your monitoring
        - {protocol: TCP, port: 9092}
        - {protocol: TCP, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: seedlog
  labels: {app.kubernetes.io/name: seedlog}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: seedlog}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: seedlog
  labels: {app.kubernetes.io/name: seedlog}
spec:
  serviceName: seedlog
  replicas: 3
  podManagementPolicy: Parallel  # no node is ready without a majority
  minReadySeconds: 30  # time for clients to find a restarted node before the next one stops
  selector:
    matchLabels: {app.kubernetes.io/name: seedlog}
  template:
    metadata:
      labels: {app.kubernetes.io/name: seedlog}
    spec:
      enableServiceLinks: false  # a service named kafka would add KAFKA_ variables
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 180
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000  # remove this line on OpenShift, which assigns the group
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: seedlog}
      containers:
        - name: seedlog
          image: seedlog
          imagePullPolicy: IfNotPresent
          args: [container, --http, ":9644"]
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - {name: CLUSTER_ID, value: seedlog-kubernetes}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD).seedlog.$(NAMESPACE).svc:9092,CONTROLLER://$(POD).seedlog:9093
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@seedlog-0.seedlog:9093,1@seedlog-1.seedlog:9093,2@seedlog-2.seedlog:9093
            - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 9644}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
          readinessProbe:
            httpGet: {path: /readyz/in-sync, port: http}
            initialDelaySeconds: 35  # outlasts DNS caches, because a drain ignores minReadySeconds
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
