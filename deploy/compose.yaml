# Three nodes. Clients on this machine connect to localhost:19092, other containers to seedlog-1:9092.
name: seedlog

x-node: &node
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  stop_grace_period: 3m
  healthcheck:
    test: [CMD, /usr/bin/seedlog, cluster, info]
    interval: 10s

x-settings: &settings
  CLUSTER_ID: seedlog-compose
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@seedlog-1:9093,2@seedlog-2:9093,3@seedlog-3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  seedlog-1:
    <<: *node
    hostname: seedlog-1
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://seedlog-1:9092,HOST://localhost:19092
  seedlog-2:
    <<: *node
    hostname: seedlog-2
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://seedlog-2:9092,HOST://localhost:29092
  seedlog-3:
    <<: *node
    hostname: seedlog-3
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://seedlog-3:9092,HOST://localhost:39092

volumes:
  data-1:
  data-2:
  data-3:
