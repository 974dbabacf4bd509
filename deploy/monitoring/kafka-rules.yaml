# Optional recording rules for dashboards and alerts that were written for Kafka. They give Seedlog's metrics the names and
# labels that jmx_exporter gives with its usual rules (lower case, PerSec as _total), and those of kafka_exporter.
#
# The comment above a rule names its original in Kafka. After a change, regenerate docs/metrics.md:
#   go test ./cmd/internal/server/monitor -run MetricsPage -update
groups:
  # As in Kafka, the series without a topic is the broker's total.
  - name: seedlog-kafka-topics
    rules:
      # kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec
      - record: kafka_server_brokertopicmetrics_messagesin_total
        expr: seedlog_topic_records_in_total or seedlog_records_in_total
      # kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec
      - record: kafka_server_brokertopicmetrics_bytesin_total
        expr: seedlog_topic_in_bytes_total or seedlog_in_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec
      - record: kafka_server_brokertopicmetrics_bytesout_total
        expr: seedlog_topic_out_bytes_total or seedlog_out_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=BytesRejectedPerSec
      - record: kafka_server_brokertopicmetrics_bytesrejected_total
        expr: seedlog_topic_rejected_bytes_total or seedlog_rejected_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=TotalProduceRequestsPerSec
      - record: kafka_server_brokertopicmetrics_totalproducerequests_total
        expr: seedlog_topic_produces_total or seedlog_produces_total
      # kafka.server:type=BrokerTopicMetrics,name=TotalFetchRequestsPerSec
      - record: kafka_server_brokertopicmetrics_totalfetchrequests_total
        expr: seedlog_topic_fetches_total or seedlog_fetches_total
      # kafka.server:type=BrokerTopicMetrics,name=FailedProduceRequestsPerSec
      - record: kafka_server_brokertopicmetrics_failedproducerequests_total
        expr: |
          sum without (api, error) (seedlog_topic_errors_total{api="Produce", error=~"NOT_ENOUGH_REPLICAS|INVALID_(RECORD|TIMESTAMP|PRODUCER_EPOCH)|OUT_OF_ORDER_SEQUENCE_NUMBER|UNKNOWN_SERVER_ERROR"})
          or sum without (api, error) (seedlog_request_errors_total{api="Produce", error=~"NOT_ENOUGH_REPLICAS|INVALID_(RECORD|TIMESTAMP|PRODUCER_EPOCH)|OUT_OF_ORDER_SEQUENCE_NUMBER|UNKNOWN_SERVER_ERROR"})
          or 0 * seedlog_topic_produces_total or 0 * seedlog_produces_total
      # kafka.server:type=BrokerTopicMetrics,name=FailedFetchRequestsPerSec
      - record: kafka_server_brokertopicmetrics_failedfetchrequests_total
        expr: |
          sum without (api, error) (seedlog_topic_errors_total{api="Fetch", error=~"CORRUPT_MESSAGE|UNKNOWN_SERVER_ERROR"})
          or sum without (api, error) (seedlog_request_errors_total{api="Fetch", error=~"CORRUPT_MESSAGE|UNKNOWN_SERVER_ERROR"})
          or 0 * seedlog_topic_fetches_total or 0 * seedlog_fetches_total
      # kafka.server:type=BrokerTopicMetrics,name=InvalidMessageCrcRecordsPerSec
      - record: kafka_server_brokertopicmetrics_invalidmessagecrcrecords_total
        expr: sum without (api, error) (seedlog_request_errors_total{api="Produce", error="CORRUPT_MESSAGE"}) and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesInPerSec
      - record: kafka_server_brokertopicmetrics_replicationbytesin_total
        expr: seedlog_replication_in_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesOutPerSec
      - record: kafka_server_brokertopicmetrics_replicationbytesout_total
        expr: seedlog_replication_out_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=ReassignmentBytesInPerSec
      - record: kafka_server_brokertopicmetrics_reassignmentbytesin_total
        expr: seedlog_reassignment_in_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=ReassignmentBytesOutPerSec
      - record: kafka_server_brokertopicmetrics_reassignmentbytesout_total
        expr: seedlog_reassignment_out_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=RemoteCopyBytesPerSec
      - record: kafka_server_brokertopicmetrics_remotecopybytes_total
        expr: seedlog_remote_upload_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=RemoteCopyRequestsPerSec
      - record: kafka_server_brokertopicmetrics_remotecopyrequests_total
        expr: seedlog_remote_uploads_total
      # kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec
      - record: kafka_server_brokertopicmetrics_remotefetchbytes_total
        expr: seedlog_remote_fetch_bytes_total
      # kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagBytes
      - record: kafka_server_brokertopicmetrics_remotecopylagbytes
        expr: seedlog_remote_upload_lag_bytes
      # kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagSegments
      - record: kafka_server_brokertopicmetrics_remotecopylagsegments
        expr: seedlog_remote_upload_lag_segments
      # kafka.server:type=BrokerTopicMetrics,name=RemoteDeleteLagBytes
      - record: kafka_server_brokertopicmetrics_remotedeletelagbytes
        expr: seedlog_remote_delete_lag_bytes
      # kafka.server:type=BrokerTopicMetrics,name=RemoteDeleteLagSegments
      - record: kafka_server_brokertopicmetrics_remotedeletelagsegments
        expr: seedlog_remote_delete_lag_segments
      # kafka.server:type=BrokerTopicMetrics,name=RemoteLogMetadataCount
      - record: kafka_server_brokertopicmetrics_remotelogmetadatacount
        expr: seedlog_remote_segments
      # kafka.server:type=BrokerTopicMetrics,name=RemoteFetchErrorsPerSec
      - record: kafka_server_brokertopicmetrics_remotefetcherrors_total
        expr: sum without (kind) (seedlog_remote_errors_total{kind="read"})
      # kafka.server:type=BrokerTopicMetrics,name=RemoteLogSizeBytes
      - record: kafka_server_brokertopicmetrics_remotelogsizebytes
        expr: sum without (partition) (seedlog_partition_remote_size_bytes)

  # Percentiles cover the last five minutes.
  - name: seedlog-kafka-requests
    rules:
      # kafka.network:type=RequestMetrics,name=ErrorsPerSec
      - record: kafka_network_requestmetrics_errors_total
        expr: |
          sum without (api, listener) (label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(
            seedlog_request_errors_total, "request", "$1", "api", "(.*)"),
            "request", "${1}Id$2", "api", "(.*)ID(s?)"), "request", "${1}Acls", "api", "(.*)ACLs"), "request", "${1}Scram$2", "api", "(.*)SCRAM(.*)"),
            "request", "AlterPartitionReassignments", "api", "AlterPartitionAssignments"), "request", "Sasl$1", "api", "SASL(.*)"))
      # kafka.network:type=RequestMetrics,name=RequestsPerSec
      - record: kafka_network_requestmetrics_requests_total
        expr: |
          sum without (api, listener) (label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(
            seedlog_request_duration_seconds_count, "request", "$1", "api", "(.*)"),
            "request", "${1}Id$2", "api", "(.*)ID(s?)"), "request", "${1}Acls", "api", "(.*)ACLs"), "request", "${1}Scram$2", "api", "(.*)SCRAM(.*)"),
            "request", "AlterPartitionReassignments", "api", "AlterPartitionAssignments"), "request", "Sasl$1", "api", "SASL(.*)"))
          or sum without (from) (label_replace(label_replace(
            seedlog_fetch_duration_seconds_count, "request", "FetchConsumer", "from", "consumer"), "request", "FetchFollower", "from", "follower"))
      - record: seedlog:request_duration_seconds_bucket:rate5m
        expr: |
          sum without (api, listener) (label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(
            rate(seedlog_request_duration_seconds_bucket[5m]), "request", "$1", "api", "(.*)"),
            "request", "${1}Id$2", "api", "(.*)ID(s?)"), "request", "${1}Acls", "api", "(.*)ACLs"), "request", "${1}Scram$2", "api", "(.*)SCRAM(.*)"),
            "request", "AlterPartitionReassignments", "api", "AlterPartitionAssignments"), "request", "Sasl$1", "api", "SASL(.*)"))
          or sum without (from) (label_replace(label_replace(
            rate(seedlog_fetch_duration_seconds_bucket[5m]), "request", "FetchConsumer", "from", "consumer"), "request", "FetchFollower", "from", "follower"))
      # kafka.network:type=RequestMetrics,name=TotalTimeMs
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, seedlog:request_duration_seconds_bucket:rate5m), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, seedlog:request_duration_seconds_bucket:rate5m), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, seedlog:request_duration_seconds_bucket:rate5m), "quantile", "0.99", "", "")
      # kafka.network:type=RequestMetrics,name=LocalTimeMs
      - record: kafka_network_requestmetrics_localtimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="append"}[5m]))), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="append"}[5m]))), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="append"}[5m]))), "quantile", "0.99", "", "")
        labels: {request: Produce}
      # kafka.network:type=RequestMetrics,name=RemoteTimeMs
      - record: kafka_network_requestmetrics_remotetimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="replicas"}[5m]))), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="replicas"}[5m]))), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, sum without (stage) (rate(seedlog_produce_stage_duration_seconds_bucket{stage="replicas"}[5m]))), "quantile", "0.99", "", "")
        labels: {request: Produce}
      # kafka.server:type=DelayedOperationPurgatory,name=PurgatorySize
      - record: kafka_server_delayedoperationpurgatory_purgatorysize
        expr: sum without (api) (label_replace(seedlog_waiting_requests, "delayedOperation", "$1", "api", "(.*)"))
      # kafka.server:type=socket-server-metrics connection-count
      - record: kafka_server_socket_server_metrics_connection_count
        expr: seedlog_connections + seedlog_connections_over_limit
      # kafka.server:type=socket-server-metrics failed-authentication-total
      - record: kafka_server_socket_server_metrics_failed_authentication_total
        expr: sum without (event) (seedlog_events_total{event="authentication-failed"})
      # kafka.server:type=socket-server-metrics failed-authentication-rate
      - record: kafka_server_socket_server_metrics_failed_authentication_rate
        expr: sum without (event) (rate(seedlog_events_total{event="authentication-failed"}[2m]))
      # kafka.network:type=SocketServer,name=ExpiredConnectionsKilledCount
      - record: kafka_network_socketserver_expiredconnectionskilledcount
        expr: sum without (event) (seedlog_events_total{event="sasl-session-expired"})

  # Dashboards count brokers by these series, so a node that is only a controller has none of the replica manager's.
  - name: seedlog-kafka-brokers
    rules:
      # kafka.server:type=ReplicaManager,name=LeaderCount
      - record: kafka_server_replicamanager_leadercount
        expr: seedlog_leader_partitions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=PartitionCount
      - record: kafka_server_replicamanager_partitioncount
        expr: seedlog_replicas and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions
      - record: kafka_server_replicamanager_underreplicatedpartitions
        expr: seedlog_under_replicated_partitions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount
      - record: kafka_server_replicamanager_underminisrpartitioncount
        expr: seedlog_under_min_isr_partitions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=IsrShrinksPerSec
      - record: kafka_server_replicamanager_isrshrinks_total
        expr: seedlog_isr_shrinks_total and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=IsrExpandsPerSec
      - record: kafka_server_replicamanager_isrexpands_total
        expr: seedlog_isr_expands_total and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=FailedIsrUpdatesPerSec
      - record: kafka_server_replicamanager_failedisrupdates_total
        expr: sum without (event) (seedlog_events_total{event="isr-proposal-failed"}) and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ReplicaManager,name=AtMinIsrPartitionCount
      - record: kafka_server_replicamanager_atminisrpartitioncount
        expr: seedlog_at_min_isr_partitions
      # kafka.server:type=ReplicaManager,name=OfflineReplicaCount
      - record: kafka_server_replicamanager_offlinereplicacount
        expr: seedlog_offline_replicas
      # kafka.server:type=ReplicaManager,name=ReassigningPartitions
      - record: kafka_server_replicamanager_reassigningpartitions
        expr: seedlog_reassigning_partitions
      # kafka.server:type=ReplicaManager,name=ProducerIdCount
      - record: kafka_server_replicamanager_produceridcount
        expr: seedlog_producer_state_entries
      # kafka.server:type=ReplicaFetcherManager,name=MaxLag
      - record: kafka_server_replicafetchermanager_maxlag
        expr: seedlog_replica_max_lag_records and on (job, instance) seedlog_node_info{role="broker"}
        labels: {clientId: Replica}
      # kafka.cluster:type=Partition,name=ReplicasCount
      - record: kafka_cluster_partition_replicascount
        expr: seedlog_partition_replicas
      # kafka.cluster:type=Partition,name=InSyncReplicasCount
      - record: kafka_cluster_partition_insyncreplicascount
        expr: seedlog_partition_in_sync_replicas
      # kafka.cluster:type=Partition,name=UnderReplicated
      - record: kafka_cluster_partition_underreplicated
        expr: seedlog_partition_in_sync_replicas < bool seedlog_partition_replicas
      # kafka.cluster:type=Partition,name=AtMinIsr
      - record: kafka_cluster_partition_atminisr
        expr: seedlog_partition_in_sync_replicas == bool seedlog_partition_min_in_sync_replicas
      # kafka.cluster:type=Partition,name=UnderMinIsr
      - record: kafka_cluster_partition_underminisr
        expr: seedlog_partition_in_sync_replicas < bool seedlog_partition_min_in_sync_replicas
      # kafka.cluster:type=Partition,name=LastStableOffsetLag
      - record: kafka_cluster_partition_laststableoffsetlag
        expr: seedlog_partition_high_watermark - seedlog_partition_last_stable_offset or 0 * seedlog_partition_high_watermark
      # kafka.log:type=Log,name=Size
      - record: kafka_log_log_size
        expr: seedlog_partition_size_bytes
      # kafka.log:type=Log,name=NumLogSegments
      - record: kafka_log_log_numlogsegments
        expr: seedlog_partition_segments
      # kafka.log:type=Log,name=LogStartOffset
      - record: kafka_log_log_logstartoffset
        expr: seedlog_partition_log_start_offset
      # kafka.log:type=Log,name=LogEndOffset
      - record: kafka_log_log_logendoffset
        expr: seedlog_partition_log_end_offset
      # kafka.log:type=Log,name=RetentionSizeInPercent
      - record: kafka_log_log_retentionsizeinpercent
        expr: floor(100 * seedlog_partition_size_bytes / seedlog_partition_retention_bytes)
      # kafka.log:type=LogManager,name=LogDirectoryOffline
      - record: kafka_log_logmanager_logdirectoryoffline
        expr: sum without (dir) (label_replace(seedlog_log_dir_offline, "logDirectory", "$1", "dir", "(.*)")) and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.log:type=LogManager,name=remainingLogsToRecover
      - record: kafka_log_logmanager_remaininglogstorecover
        expr: seedlog_log_dir_logs_to_load
      # kafka.log:type=LogManager,name=remainingSegmentsToRecover
      - record: kafka_log_logmanager_remainingsegmentstorecover
        expr: seedlog_log_dir_segments_to_load
      # kafka.log:type=LogManager,name=OfflineLogDirectoryCount
      - record: kafka_log_logmanager_offlinelogdirectorycount
        expr: sum without (dir) (seedlog_log_dir_offline) and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs
      - record: kafka_log_logflushstats_logflushrateandtimems_count
        expr: seedlog_sync_duration_seconds_count
      # kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs
      - record: kafka_log_logflushstats_logflushrateandtimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, rate(seedlog_sync_duration_seconds_bucket[5m])), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, rate(seedlog_sync_duration_seconds_bucket[5m])), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, rate(seedlog_sync_duration_seconds_bucket[5m])), "quantile", "0.99", "", "")
      # kafka.log:type=LogCleanerManager,name=max-dirty-percent
      - record: kafka_log_logcleanermanager_max_dirty_percent
        expr: 100 * seedlog_cleaner_max_dirty_ratio and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count
      - record: kafka_log_logcleanermanager_uncleanable_partitions_count
        expr: seedlog_cleaner_uncleanable_partitions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.log:type=LogCleaner,name=max-compaction-delay-secs
      - record: kafka_log_logcleaner_max_compaction_delay_secs
        expr: seedlog_cleaner_max_delay_seconds and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=KafkaServer,name=linux-disk-read-bytes
      - record: kafka_server_kafkaserver_linux_disk_read_bytes
        expr: seedlog_disk_read_bytes_total
      # kafka.server:type=KafkaServer,name=linux-disk-write-bytes
      - record: kafka_server_kafkaserver_linux_disk_write_bytes
        expr: seedlog_disk_written_bytes_total
      # kafka.server:type=broker-metadata-metrics last-applied-record-offset
      - record: kafka_server_brokermetadatametrics_last_applied_record_offset
        expr: seedlog_metadata_offset and on (job, instance) seedlog_node_info{role="broker"}

  - name: seedlog-kafka-groups
    rules:
      # kafka.server:type=group-coordinator-metrics group-count
      - record: kafka_server_group_coordinator_metrics_group_count
        expr: sum without (type, state) (label_replace(seedlog_groups, "protocol", "$1", "type", "(.*)"))
      # kafka.server:type=group-coordinator-metrics classic-group-count
      - record: kafka_server_group_coordinator_metrics_classic_group_count
        expr: sum without (type) (seedlog_groups{type="classic"})
      # kafka.server:type=group-coordinator-metrics consumer-group-count
      - record: kafka_server_group_coordinator_metrics_consumer_group_count
        expr: sum without (type) (seedlog_groups{type="consumer"})
      # kafka.server:type=group-coordinator-metrics streams-group-count
      - record: kafka_server_group_coordinator_metrics_streams_group_count
        expr: sum without (type) (seedlog_groups{type="streams"})
      # kafka.server:type=group-coordinator-metrics share-group-count
      - record: kafka_server_group_coordinator_metrics_share_group_count
        expr: sum without (type) (seedlog_groups{type="share"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroups
      - record: kafka_coordinator_group_groupmetadatamanager_numgroups
        expr: sum without (type, state) (seedlog_groups{type="classic"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsEmpty
      - record: kafka_coordinator_group_groupmetadatamanager_numgroupsempty
        expr: sum without (type, state) (seedlog_groups{type="classic", state="Empty"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsPreparingRebalance
      - record: kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance
        expr: sum without (type, state) (seedlog_groups{type="classic", state="PreparingRebalance"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsCompletingRebalance
      - record: kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance
        expr: sum without (type, state) (seedlog_groups{type="classic", state="CompletingRebalance"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsStable
      - record: kafka_coordinator_group_groupmetadatamanager_numgroupsstable
        expr: sum without (type, state) (seedlog_groups{type="classic", state="Stable"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsDead
      - record: kafka_coordinator_group_groupmetadatamanager_numgroupsdead
        expr: sum without (type, state) (seedlog_groups{type="classic", state="Dead"})
      # kafka.coordinator.group:type=GroupMetadataManager,name=NumOffsets
      - record: kafka_coordinator_group_groupmetadatamanager_numoffsets
        expr: seedlog_group_stored_offsets
      # kafka.server:type=group-coordinator-metrics group-completed-rebalance-count
      - record: kafka_server_group_coordinator_metrics_group_completed_rebalance_count
        expr: sum without (type) (seedlog_group_rebalances_total{type="classic"})
      # kafka.server:type=group-coordinator-metrics group-completed-rebalance-rate
      - record: kafka_server_group_coordinator_metrics_group_completed_rebalance_rate
        expr: sum without (type) (rate(seedlog_group_rebalances_total{type="classic"}[2m]))
      # kafka.server:type=group-coordinator-metrics consumer-group-rebalance-count
      - record: kafka_server_group_coordinator_metrics_consumer_group_rebalance_count
        expr: sum without (type) (seedlog_group_rebalances_total{type="consumer"})
      # kafka.server:type=group-coordinator-metrics consumer-group-rebalance-rate
      - record: kafka_server_group_coordinator_metrics_consumer_group_rebalance_rate
        expr: sum without (type) (rate(seedlog_group_rebalances_total{type="consumer"}[2m]))
      # kafka.server:type=group-coordinator-metrics streams-group-rebalance-count
      - record: kafka_server_group_coordinator_metrics_streams_group_rebalance_count
        expr: sum without (type) (seedlog_group_rebalances_total{type="streams"})
      # kafka.server:type=group-coordinator-metrics streams-group-rebalance-rate
      - record: kafka_server_group_coordinator_metrics_streams_group_rebalance_rate
        expr: sum without (type) (rate(seedlog_group_rebalances_total{type="streams"}[2m]))
      # kafka.server:type=group-coordinator-metrics share-group-rebalance-count
      - record: kafka_server_group_coordinator_metrics_share_group_rebalance_count
        expr: sum without (type) (seedlog_group_rebalances_total{type="share"})
      # kafka.server:type=group-coordinator-metrics share-group-rebalance-rate
      - record: kafka_server_group_coordinator_metrics_share_group_rebalance_rate
        expr: sum without (type) (rate(seedlog_group_rebalances_total{type="share"}[2m]))
      # kafka.server:type=group-coordinator-metrics num-partitions
      - record: kafka_server_group_coordinator_metrics_num_partitions
        expr: sum without (coordinator) (seedlog_coordinator_partitions{coordinator="group"})
      # kafka.server:type=group-coordinator-metrics event-queue-size
      - record: kafka_server_group_coordinator_metrics_event_queue_size
        expr: sum without (coordinator) (seedlog_coordinator_queued_requests{coordinator="group"})
      # kafka.server:type=share-coordinator-metrics num-partitions
      - record: kafka_server_share_coordinator_metrics_num_partitions
        expr: sum without (coordinator) (seedlog_coordinator_partitions{coordinator="share"})
      # kafka.server:type=share-coordinator-metrics event-queue-size
      - record: kafka_server_share_coordinator_metrics_event_queue_size
        expr: sum without (coordinator) (seedlog_coordinator_queued_requests{coordinator="share"})
      # kafka.server:type=group-coordinator-metrics offset-count
      - record: kafka_server_group_coordinator_metrics_offset_count
        expr: seedlog_group_stored_offsets
      # kafka.server:type=group-coordinator-metrics offset-commit-count
      - record: kafka_server_group_coordinator_metrics_offset_commit_count
        expr: seedlog_group_committed_offsets_total
      # kafka.server:type=group-coordinator-metrics offset-commit-rate
      - record: kafka_server_group_coordinator_metrics_offset_commit_rate
        expr: rate(seedlog_group_committed_offsets_total[2m])
      # kafka.server:type=group-coordinator-metrics offset-deletion-count
      - record: kafka_server_group_coordinator_metrics_offset_deletion_count
        expr: seedlog_group_deleted_offsets_total
      # kafka.server:type=group-coordinator-metrics offset-deletion-rate
      - record: kafka_server_group_coordinator_metrics_offset_deletion_rate
        expr: rate(seedlog_group_deleted_offsets_total[2m])
      # kafka.server:type=group-coordinator-metrics offset-expiration-count
      - record: kafka_server_group_coordinator_metrics_offset_expiration_count
        expr: seedlog_group_expired_offsets_total and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=group-coordinator-metrics offset-expiration-rate
      - record: kafka_server_group_coordinator_metrics_offset_expiration_rate
        expr: rate(seedlog_group_expired_offsets_total[2m]) and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ShareSessionCache,name=ShareSessionsCount
      - record: kafka_server_sharesessioncache_sharesessionscount
        expr: seedlog_share_sessions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ShareSessionCache,name=SharePartitionsCount
      - record: kafka_server_sharesessioncache_sharepartitionscount
        expr: seedlog_share_session_partitions and on (job, instance) seedlog_node_info{role="broker"}
      # kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec
      - record: kafka_server_sharegroupmetrics_recordacknowledgements_total
        expr: |
          sum without (outcome) (label_replace(label_replace(label_replace(label_replace(
            seedlog_share_records_total{outcome=~"accepted|released|rejected|renewed"},
            "ackType", "Accept", "outcome", "accepted"), "ackType", "Release", "outcome", "released"),
            "ackType", "Reject", "outcome", "rejected"), "ackType", "Renew", "outcome", "renewed"))
          and on (job, instance) seedlog_node_info{role="broker"}

  # As in Kafka, every controller reports the state of the cluster, and every node its state in the quorum.
  - name: seedlog-kafka-controllers
    rules:
      # kafka.controller:type=KafkaController,name=ActiveControllerCount
      - record: kafka_controller_kafkacontroller_activecontrollercount
        expr: seedlog_active_controller and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=ActiveBrokerCount
      - record: kafka_controller_kafkacontroller_activebrokercount
        expr: seedlog_active_brokers and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=FencedBrokerCount
      - record: kafka_controller_kafkacontroller_fencedbrokercount
        expr: seedlog_fenced_brokers and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=GlobalTopicCount
      - record: kafka_controller_kafkacontroller_globaltopiccount
        expr: seedlog_topics and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=GlobalPartitionCount
      - record: kafka_controller_kafkacontroller_globalpartitioncount
        expr: seedlog_partitions and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=OfflinePartitionsCount
      - record: kafka_controller_kafkacontroller_offlinepartitionscount
        expr: seedlog_offline_partitions and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=PreferredReplicaImbalanceCount
      - record: kafka_controller_kafkacontroller_preferredreplicaimbalancecount
        expr: seedlog_imbalanced_partitions and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=LastAppliedRecordOffset
      - record: kafka_controller_kafkacontroller_lastappliedrecordoffset
        expr: seedlog_metadata_offset and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=LastCommittedRecordOffset
      - record: kafka_controller_kafkacontroller_lastcommittedrecordoffset
        expr: seedlog_quorum_high_watermark - 1 and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=KafkaController,name=EventQueueOperationsStartedCount
      - record: kafka_controller_kafkacontroller_eventqueueoperationsstartedcount
        expr: seedlog_controller_queue_duration_seconds_count
      # kafka.controller:type=KafkaController,name=EventQueueOperationsTimedOutCount
      - record: kafka_controller_kafkacontroller_eventqueueoperationstimedoutcount
        expr: seedlog_controller_timeouts_total
      # kafka.controller:type=ControllerStats,name=UncleanLeaderElectionsPerSec
      - record: kafka_controller_controllerstats_uncleanleaderelections_total
        expr: seedlog_unclean_leader_elections_total and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=ControllerStats,name=ElectionFromEligibleLeaderReplicasPerSec
      - record: kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total
        expr: sum without (how) (seedlog_leader_elections_total{how="elr"}) and on (job, instance) seedlog_node_info{role="controller"}
      # kafka.controller:type=ControllerEventManager,name=EventQueueTimeMs
      - record: kafka_controller_controllereventmanager_eventqueuetimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, rate(seedlog_controller_queue_duration_seconds_bucket[5m])), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, rate(seedlog_controller_queue_duration_seconds_bucket[5m])), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, rate(seedlog_controller_queue_duration_seconds_bucket[5m])), "quantile", "0.99", "", "")
      # kafka.controller:type=ControllerEventManager,name=EventQueueProcessingTimeMs
      - record: kafka_controller_controllereventmanager_eventqueueprocessingtimems
        expr: |
          label_replace(1000 * histogram_quantile(0.50, rate(seedlog_controller_decision_duration_seconds_bucket[5m])), "quantile", "0.50", "", "")
          or label_replace(1000 * histogram_quantile(0.95, rate(seedlog_controller_decision_duration_seconds_bucket[5m])), "quantile", "0.95", "", "")
          or label_replace(1000 * histogram_quantile(0.99, rate(seedlog_controller_decision_duration_seconds_bucket[5m])), "quantile", "0.99", "", "")
      # kafka.server:type=MetadataLoader,name=CurrentMetadataVersion
      - record: kafka_server_metadataloader_currentmetadataversion
        expr: seedlog_metadata_version
      # kafka.server:type=SnapshotEmitter,name=LatestSnapshotGeneratedBytes
      - record: kafka_server_snapshotemitter_latestsnapshotgeneratedbytes
        expr: seedlog_metadata_snapshot_size_bytes
      # kafka.server:type=raft-metrics current-state
      - record: kafka_server_raftmetrics_current_state
        expr: sum without (state) (label_replace(seedlog_quorum_state, "current_state", "$1", "state", "(.*)"))
      # kafka.server:type=raft-metrics current-leader
      - record: kafka_server_raftmetrics_current_leader
        expr: seedlog_quorum_leader
      # kafka.server:type=raft-metrics current-vote
      - record: kafka_server_raftmetrics_current_vote
        expr: seedlog_quorum_vote
      # kafka.server:type=raft-metrics current-epoch
      - record: kafka_server_raftmetrics_current_epoch
        expr: seedlog_quorum_epoch
      # kafka.server:type=raft-metrics high-watermark
      - record: kafka_server_raftmetrics_high_watermark
        expr: seedlog_quorum_high_watermark
      # kafka.server:type=raft-metrics log-end-offset
      - record: kafka_server_raftmetrics_log_end_offset
        expr: seedlog_quorum_log_end_offset
      # kafka.server:type=raft-metrics append-records-rate
      - record: kafka_server_raftmetrics_append_records_rate
        expr: rate(seedlog_quorum_appended_records_total[2m])
      # kafka.server:type=raft-metrics fetch-records-rate
      - record: kafka_server_raftmetrics_fetch_records_rate
        expr: rate(seedlog_quorum_fetched_records_total[2m])
      # kafka.server:type=raft-metrics commit-latency-avg
      - record: kafka_server_raftmetrics_commit_latency_avg
        expr: 1000 * rate(seedlog_quorum_commit_duration_seconds_sum[5m]) / rate(seedlog_quorum_commit_duration_seconds_count[5m])
      # kafka.server:type=raft-metrics election-latency-avg
      - record: kafka_server_raftmetrics_election_latency_avg
        expr: 1000 * rate(seedlog_quorum_election_duration_seconds_sum[5m]) / rate(seedlog_quorum_election_duration_seconds_count[5m])
      # kafka.server:type=raft-channel-metrics request-total
      - record: kafka_server_raftchannelmetrics_request_total
        expr: seedlog_quorum_requests_total
      # kafka.server:type=raft-channel-metrics response-total
      - record: kafka_server_raftchannelmetrics_response_total
        expr: seedlog_quorum_responses_total
      # kafka.server:type=raft-channel-metrics outgoing-byte-total
      - record: kafka_server_raftchannelmetrics_outgoing_byte_total
        expr: seedlog_quorum_request_bytes_total
      # kafka.server:type=raft-channel-metrics incoming-byte-total
      - record: kafka_server_raftchannelmetrics_incoming_byte_total
        expr: seedlog_quorum_response_bytes_total

  # These series belong to the cluster, and must not change with a leader. Add your own labels of a cluster beside namespace.
  # They leave out a node that is not ready, because it may be cut off, and would report the cluster as it last saw it.
  - name: seedlog-kafka-exporter
    rules:
      # kafka_exporter
      - record: kafka_brokers
        expr: max by (job, namespace, strimzi_io_cluster) (seedlog_active_brokers unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_broker_info
        expr: max by (job, namespace, strimzi_io_cluster, id) (seedlog_node_info{role="broker"} unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partitions
        expr: max by (job, namespace, strimzi_io_cluster, topic) (seedlog_topic_partitions unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_current_offset
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_high_watermark unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_oldest_offset
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_log_start_offset unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_replicas
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_replicas unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_in_sync_replica
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_in_sync_replicas unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_under_replicated_partition
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_in_sync_replicas < bool seedlog_partition_replicas unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_leader
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (0 * seedlog_partition_high_watermark + on (job, instance) group_left () seedlog_node_id unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_topic_partition_leader_is_preferred
        expr: max by (job, namespace, strimzi_io_cluster, topic, partition) (seedlog_partition_leader_is_preferred unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_consumergroup_current_offset
        expr: max by (job, namespace, strimzi_io_cluster, consumergroup, topic, partition) (label_replace(seedlog_group_committed_offset, "consumergroup", "$1", "group", "(?s)(.*)") unless on (job, instance) seedlog_ready == 0)
      # kafka_exporter
      - record: kafka_consumergroup_lag
        expr: |
          min by (job, namespace, strimzi_io_cluster, consumergroup, topic, partition) (
            label_replace(seedlog_group_lag_records, "consumergroup", "$1", "group", "(?s)(.*)") unless on (job, instance) seedlog_ready == 0)
          or clamp_min(
            max by (job, topic, partition) (seedlog_partition_high_watermark unless on (job, instance) seedlog_ready == 0)
            - on (job, topic, partition) group_right () kafka_consumergroup_current_offset{job=~"seedlog.*"}, 0)
      # kafka_exporter
      - record: kafka_consumergroup_lag_sum
        expr: sum without (partition) (kafka_consumergroup_lag{job=~"seedlog.*"})
      # kafka_exporter
      - record: kafka_consumergroup_current_offset_sum
        expr: sum without (partition) (kafka_consumergroup_current_offset{job=~"seedlog.*"})
      # kafka_exporter
      - record: kafka_consumergroup_members
        expr: max by (job, namespace, strimzi_io_cluster, consumergroup) (label_replace(seedlog_group_members, "consumergroup", "$1", "group", "(?s)(.*)") unless on (job, instance) seedlog_ready == 0)
