tls: {enabled: true, existingSecret: certificate}
auth:
  enabled: true
  users:
    - {name: admin, superUser: true}
    - name: shop
      acls:
        - {resource: topic, name: orders, operations: [read, write]}
