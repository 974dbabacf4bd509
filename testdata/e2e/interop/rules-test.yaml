# Run with: promtool test rules rules-test.yaml
rule_files: [../../../deploy/monitoring/rules.yaml, ../../../deploy/monitoring/kafka-rules.yaml]
tests:
  - name: split batches raise no warning, but single records on a busy topic do
    interval: 1m
    input_series:
      - {series: 'seedlog_topic_errors_total{instance="a", api="Produce", error="MESSAGE_TOO_LARGE", topic="split"}', values: 0+300x20}
      - {series: 'seedlog_topic_records_in_total{topic="split"}', values: 0+2300x20}
      - {series: 'seedlog_topic_oversized_records_total{instance="a", topic="split"}', values: 0+0x7 1+0x7 2+0x7}
      - {series: 'seedlog_topic_errors_total{instance="a", api="Produce", error="MESSAGE_TOO_LARGE", topic="dropped"}', values: 0+300x20}
      - {series: 'seedlog_topic_records_in_total{topic="dropped"}', values: 0+0x20}
      - {series: 'seedlog_topic_errors_total{instance="a", api="Produce", error="MESSAGE_TOO_LARGE", topic="busy"}', values: 0+1x20}
      - {series: 'seedlog_topic_oversized_records_total{instance="a", topic="busy"}', values: 0+1x20}
      - {series: 'seedlog_topic_records_in_total{topic="busy"}', values: 0+2300x20}
    promql_expr_test:
      - expr: count by (alertname, topic) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SeedlogBatchesTooLarge", topic="split"}', value: 1}
          - {labels: '{alertname="SeedlogWritesRefused", topic="dropped"}', value: 1}
          - {labels: '{alertname="SeedlogWritesRefused", topic="busy"}', value: 1}
          - {labels: '{alertname="SeedlogBatchesTooLarge", topic="busy"}', value: 1}

  - name: a client is denied metadata every five minutes
    interval: 1m
    input_series:
      - {series: 'seedlog_request_errors_total{api="Metadata", error="TOPIC_AUTHORIZATION_FAILED"}', values: 0+0x4 1+0x4 2+0x4 3+0x4 4+0x4 5+0x4}
    promql_expr_test:
      - expr: count by (alertname, topic) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="SeedlogClientsDenied"}', value: 1}

  - name: a roll and one denied command fire nothing
    interval: 1m
    input_series:
      - {series: 'seedlog_request_errors_total{api="Metadata", error="TOPIC_AUTHORIZATION_FAILED"}', values: 0 3+0x8 stale 0+0x20}
      - {series: 'seedlog_request_errors_total{api="Metadata", error="LEADER_NOT_AVAILABLE"}', values: 0+9x30}
      - {series: 'seedlog_request_errors_total{api="FindCoordinator", error="COORDINATOR_NOT_AVAILABLE"}', values: 0+9x30}
    promql_expr_test:
      - expr: count by (alertname, topic) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 30m
        exp_samples: []

  - name: a first burst shows, but old errors after failed scrapes do not
    interval: 1m
    input_series:
      - {series: 'up{instance="a"}', values: 1+0x20}
      - {series: 'seedlog_topic_errors_total{instance="a", api="Produce", error="MESSAGE_TOO_LARGE", topic="burst"}', values: _x10 137+0x10}
      - {series: 'up{instance="b"}', values: 0+0x9 1+0x10}
      - {series: 'seedlog_topic_errors_total{instance="b", api="Produce", error="MESSAGE_TOO_LARGE", topic="old"}', values: _x10 137+0x10}
      - {series: 'process_start_time_seconds{instance="c"}', values: _x10 590+0x10}
      - {series: 'seedlog_topic_errors_total{instance="c", api="Produce", error="MESSAGE_TOO_LARGE", topic="restarted"}', values: _x10 137+0x10}
    promql_expr_test:
      - expr: sum by (topic) (seedlog:topic_errors:increase5m) > 0
        eval_time: 12m
        exp_samples:
          - {labels: '{topic="burst"}', value: 137}
          - {labels: '{topic="restarted"}', value: 137}
      - expr: seedlog:topic_errors:increase5m > 0
        eval_time: 16m
        exp_samples: []

  - name: a near limit is not a stuck node
    interval: 1m
    input_series:
      - {series: 'seedlog_stuck_seconds{kind="transactional-ids-high"}', values: 15+60x5}
    promql_expr_test:
      - expr: count by (alertname, topic) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="SeedlogNodeNearLimit"}', value: 1}

  - name: Kafka's labels and values
    interval: 1m
    input_series:
      - {series: 'seedlog_node_id{instance="a"}', values: 7+0x1}
      - {series: 'seedlog_partition_high_watermark{instance="a", topic="t"}', values: 5+0x1}
      - {series: 'seedlog_groups{type="streams", state="NotReady"}', values: 2+0x1}
    promql_expr_test:
      - expr: sum by (topic) (kafka_topic_partition_leader)
        eval_time: 1m
        exp_samples:
          - {labels: '{topic="t"}', value: 7}
      - expr: sum by (state) (kafka_server_group_coordinator_metrics_streams_group_count)
        eval_time: 1m
        exp_samples:
          - {labels: '{state="NotReady"}', value: 2}
