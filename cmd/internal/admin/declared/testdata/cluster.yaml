# Every kind of declaration, with values that Kafka returns in another form.
x-defaults: &week
  retention.ms: 604800000
settings:
  log.retention.ms: 86400000
topics:
  - name: orders
    partitions: 3
    replicas: 1
    settings:
      <<: *week
      cleanup.policy: [compact, delete]
      min.cleanable.dirty.ratio: 0.50
      unclean.leader.election.enable: FALSE
      max.message.bytes: null
  - name: "1.10"
users:
  - name: shop
    password: {file: password.txt}
  - {name: rené, password: {env: RENE_PASSWORD}, mechanisms: [scram-sha-512]}
acls:
  - {principal: "User:shop", resource: topic, name: orders, operations: [read, write]}
  - {principal: "User:shop", resource: transactional-id, name: shop-, prefixed: true, operations: [write]}
  - {principal: "User:*", resource: cluster, operations: [describe-configs], deny: true, host: 10.0.0.1}
quotas:
  - {user: shop, producer_byte_rate: 1048576, consumer_byte_rate: 2e6}
  - {default-user: true, client-id: "null", request_percentage: 50}
