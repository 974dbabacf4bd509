package monitor

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/partition"
	"seedlog/node/replica"
)

// brokerTraffic includes deleted topics and those beyond the limit on series.
var brokerTraffic = map[metrics.Kind]*prometheus.Desc{
	metrics.RecordsIn:            describe("records_in_total", "Records that this broker accepted as a leader."),
	metrics.BytesIn:              describe("in_bytes_total", "Size of the batches that this broker accepted as a leader."),
	metrics.BytesOut:             describe("out_bytes_total", "Size of the batches sent to consumers."),
	metrics.BytesRejected:        describe("rejected_bytes_total", "Size of the batches that exceeded max.message.bytes."),
	metrics.Produces:             describe("produces_total", "Accepted and refused writes to a partition."),
	metrics.Fetches:              describe("fetches_total", "Reads of a partition by consumers and followers."),
	metrics.ReplicationBytesIn:   describe("replication_in_bytes_total", "Size of the batches fetched from leaders."),
	metrics.ReplicationBytesOut:  describe("replication_out_bytes_total", "Size of the batches sent to followers."),
	metrics.ReassignmentBytesIn:  describe("reassignment_in_bytes_total", "The part of incoming replication that fills new replicas."),
	metrics.ReassignmentBytesOut: describe("reassignment_out_bytes_total", "The part of outgoing replication that fills new replicas."),
}

var topicTraffic = [...]*column{
	metrics.RecordsIn:           describeColumn("topic_records_in_total", "A topic's records that this broker accepted as a leader.", "topic"),
	metrics.BytesIn:             describeColumn("topic_in_bytes_total", "Size of a topic's batches that this broker accepted as a leader.", "topic"),
	metrics.BytesOut:            describeColumn("topic_out_bytes_total", "Size of a topic's batches sent to consumers.", "topic"),
	metrics.BytesRejected:       describeColumn("topic_rejected_bytes_total", "Size of a topic's batches that exceeded max.message.bytes.", "topic"),
	metrics.Produces:            describeColumn("topic_produces_total", "Accepted and refused writes to a topic's partitions.", "topic"),
	metrics.Fetches:             describeColumn("topic_fetches_total", "Reads of a topic's partitions by consumers and followers.", "topic"),
	metrics.ReplicationBytesIn:  describeColumn("topic_replication_in_bytes_total", "Size of a topic's batches fetched from leaders.", "topic"),
	metrics.ReplicationBytesOut: describeColumn("topic_replication_out_bytes_total", "Size of a topic's batches sent to followers.", "topic"),
}

var (
	topicPartitions = describeColumn("topic_partitions", "A topic's partitions in the whole cluster.", "topic")
	topicErrors     = describeColumn("topic_errors_total",
		"A topic's denials in Metadata, and its errors in Produce, Fetch and ShareFetch except those of outdated metadata.", "api", "error", "topic")
	oversized = describeColumn("topic_oversized_records_total", "Batches of a single record that got MESSAGE_TOO_LARGE, if the topic has had any.", "topic")

	partitionSize = describeColumn("partition_size_bytes", "Size of a replica's log segments.", "partition", "topic")
	sizeLimit     = describeColumn("partition_retention_bytes", "A replica's retention.bytes, if positive and not tiered.", "partition", "topic")
	segments      = describeColumn("partition_segments", "A replica's local log segments.", "partition", "topic")
	logStart      = describeColumn("partition_log_start_offset", "A replica's log start offset.", "partition", "topic")
	logEnd        = describeColumn("partition_log_end_offset", "A replica's log end offset.", "partition", "topic")
	highWatermark = describeColumn("partition_high_watermark", "The high watermark, on the leader.", "partition", "topic")
	lastStable    = describeColumn("partition_last_stable_offset",
		"The last stable offset, on the leader, only while a transaction keeps it below the high watermark.", "partition", "topic")
	replicaCount = describeColumn("partition_replicas", "Replicas, on the leader, without those that a reassignment is adding.", "partition", "topic")
	isrSize      = describeColumn("partition_in_sync_replicas", "The size of the ISR, on the leader.", "partition", "topic")
	minISRSize   = describeColumn("partition_min_in_sync_replicas", "The size of the ISR that acks=all needs, on the leader.", "partition", "topic")
	preferred    = describeColumn("partition_leader_is_preferred", "On the leader, 1 if it is the preferred one.", "partition", "topic")
)

// outdatedMetadata lists the errors that a topic has no series for. A roll causes them for every topic, so they would
// use up the limit on series.
var outdatedMetadata = []int16{
	kerr.NotLeaderForPartition.Code, kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code,
}

// topics reports the traffic of the broker, and that of its first maxSeries topics.
func (s scrape) topics(t table, counters *metrics.Topics, image *meta.Image, maxSeries int) {
	list, total := counters.Read()
	for kind, desc := range brokerTraffic {
		s.counter(desc, float64(total[kind]))
	}

	for _, topic := range list[:min(len(list), maxSeries)] {
		r := topicPartitions.row(labelValue(topic.Name))
		for kind, c := range topicTraffic {
			t.add(c, r, float64(topic.Counts[kind]))
		}
		if known := image.Topic(topic.Name); known != nil {
			t.add(topicPartitions, r, float64(len(known.Partitions)))
		}
	}

	// Few topics have errors, so those beyond the limit above get these series too.
	errorSeries := 0
	for _, topic := range list {
		if n := topic.Counts[metrics.OversizedRecords]; n > 0 && t.series(oversized) < maxSeries {
			t.add(oversized, oversized.row(labelValue(topic.Name)), float64(n))
		}
		for _, e := range topic.Errors {
			if slices.Contains(outdatedMetadata, e.Code) {
				continue
			}
			errorSeries++
			if errorSeries <= maxSeries {
				t.add(topicErrors, topicErrors.row(e.API.Name(), errorName(e.Code), labelValue(topic.Name)), float64(e.Count))
			}
		}
	}
	s.gauge(truncated, oneIf(max(len(list), errorSeries) > maxSeries), "topic")
}

// partitions reports the first maxSeries replicas, and as many partitions with an open transaction.
func (t table) partitions(replicas []*replica.Partition, image *meta.Image, maxSeries int) {
	for i, p := range replicas {
		state := image.Partition(p.Key().Topic, p.Key().Partition)
		if state == nil {
			continue // the topic is being created or deleted, and the list may have another one of the same name
		}
		r := partitionSize.row(strconv.Itoa(int(p.Key().Partition)), labelValue(p.Topic()))
		leads := p.Stats().Leads
		offsets := p.Log().Offsets()
		if leads && offsets.LastStable < offsets.HighWatermark && t.series(lastStable) < maxSeries {
			t.add(lastStable, r, float64(offsets.LastStable))
		}
		if i >= maxSeries {
			continue
		}

		t.add(partitionSize, r, float64(p.Log().Size()))
		t.add(segments, r, float64(p.Log().NumSegments()))
		t.add(logStart, r, float64(offsets.LogStart))
		t.add(logEnd, r, float64(offsets.LogEnd))
		if settings := p.Settings(); settings.RetentionBytes > 0 && !settings.Tiering.Enabled {
			t.add(sizeLimit, r, float64(settings.RetentionBytes))
		}
		if leads {
			t.add(highWatermark, r, float64(offsets.HighWatermark))
			t.add(replicaCount, r, float64(len(state.Replicas)-len(state.AddingReplicas)))
			t.add(isrSize, r, float64(len(state.ISR)))
			t.add(minISRSize, r, float64(minISR(p, state)))
			t.add(preferred, r, oneIf(state.Leader == state.Replicas[0]))
		}
	}
}

func minISR(p *replica.Partition, state *meta.Partition) int {
	return partition.MinInSync(int(p.Settings().MinInsyncReplicas), len(state.Replicas), len(state.AddingReplicas))
}
