# An eight-hour simulation campaign in eight shards. See docs/internals/campaigns.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: seedlog-campaign
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 2Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: seedlog-campaign
spec:
  completionMode: Indexed
  # Keep completions equal to the N of -shard.
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 5
  podFailurePolicy:
    rules:
      # An evicted shard resumes from the volume.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      # A shard that found failures is not repeated, and the others go on.
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [1, 2]
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: campaign
          image: registry.example/seedlog-campaign:COMMIT
          args: [run, -duration=8h, -shard=$(JOB_COMPLETION_INDEX)/8, -workers=2, -out=/results/$(JOB_UID)]
          env:
            - name: JOB_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['batch.kubernetes.io/controller-uid']
          resources:
            requests:
              cpu: "2"
              memory: 2Gi
            limits:
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: seedlog-campaign
