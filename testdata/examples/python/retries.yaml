topics:
  - {name: orders, partitions: 3}
  - {name: orders.retry, partitions: 3}
