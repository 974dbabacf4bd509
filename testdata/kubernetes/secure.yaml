tls: {enabled: true, existingSecret: certificate}
apply: "topics: [{name: declared, partitions: 2}]"
auth:
  enabled: true
  users:
    - {name: admin, superUser: true}
    - name: shop
      acls:
        - {resource: topic, name: orders, operations: [read, write]}
