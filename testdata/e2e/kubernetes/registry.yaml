registry: {enabled: true}
minReadySeconds: 0
tls: {enabled: true, existingSecret: certificate}
auth:
  enabled: true
  users:
    - {name: admin, superUser: true}
    - name: shop
      acls:
        - {resource: topic, name: _schemas, operations: [read]}
apply: |
  topics:
    - {name: orders, partitions: 2}
