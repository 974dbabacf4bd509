package model

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// The special ListOffsets timestamps that return the boundaries between local and remote storage.
const (
	earliestLocal   = -4
	latestTiered    = -5
	earliestPending = -6
)

// downloading reports whether a Fetch response may lack records because the broker must first download them
// from the object store.
func (v *logView) downloading(offset int64, got *kmsg.FetchResponseTopicPartition) bool {
	return got.ErrorCode == 0 && len(got.RecordBatches) == 0 && v.Rec.ExcuseDownload(v.name(), v.link.Addr, offset)
}

func (v *logView) server() *harness.Server {
	return v.Run.BrokerNodes[slices.IndexFunc(v.Run.BrokerNodes, func(s *harness.Server) bool { return s.Addr() == v.link.Addr })]
}

// tierBorders asks ListOffsets for earliestLocal, latestTiered and earliestPending (KIP-1005, KIP-1023). It
// checks the three offsets against each other and against the remote log's manifest.
func (v *logView) tierBorders() {
	before, stable := v.server().TieringInForce(v.topic.Name)
	local := v.listOffset(earliestLocal, v.epoch)
	last := v.listOffset(latestTiered, v.epoch)
	pending := v.listOffset(earliestPending, v.epoch)
	after, ok := v.server().TieringInForce(v.topic.Name)
	changed := !stable || !ok || after != before
	failed := local.ErrorCode != 0 || last.ErrorCode != 0 || pending.ErrorCode != 0
	if changed || failed {
		return
	}
	log := v.Run.Bucket.Log(remote.Location{Topic: v.topic.ID, Generation: before.Generation, Partition: v.index})
	if !v.Run.Bucket.Live(log.Location) {
		return
	}
	uploadedTo := func(end int64) bool {
		return slices.ContainsFunc(log.Segments, func(s *remote.Segment) bool { return s.End == end })
	}
	v.Rec.Count(checker.TierBorders, 1)
	switch {
	case local.Offset < v.start:
		v.failf(checker.TieredLogComplete, "ListOffsets returns the local log start offset %d, below the log start offset", local.Offset)
	case last.Offset >= 0 && !uploadedTo(last.Offset+1), pending.Offset > max(v.start, log.Start) && !uploadedTo(pending.Offset):
		v.failf(checker.TieredLogComplete, "ListOffsets returns the last uploaded offset %d and the first pending offset %d, but the manifest has [%d, %d)",
			last.Offset, pending.Offset, log.Start, log.End)
	case pending.Offset < 0 && before.Enabled && max(v.start, log.End) < v.highWatermark:
		v.failf(checker.TieredLogComplete, "ListOffsets returns no offset that awaits upload, but the manifest ends at %d and the high watermark is %d",
			log.End, v.highWatermark)
	case local.Offset > max(v.start, log.Start, last.Offset+1), pending.Offset >= 0 && pending.Offset <= last.Offset:
		v.failf(checker.TieredLogComplete, "ListOffsets is inconsistent: local log start offset %d, then last uploaded offset %d, then first pending offset %d",
			local.Offset, last.Offset, pending.Offset)
	}
	for _, got := range []kmsg.ListOffsetsResponseTopicPartition{local, last, pending} {
		hasOffset := func(b logfile.Batch) bool { return b.Base <= got.Offset && got.Offset <= b.Last }
		if i := slices.IndexFunc(v.batches, hasOffset); i >= 0 && got.Offset >= v.start && v.batches[i].Epoch != got.LeaderEpoch {
			v.failf(checker.ValidEpochCache, "ListOffsets returns offset %d with epoch %d, but its batch has epoch %d",
				got.Offset, got.LeaderEpoch, v.batches[i].Epoch)
		}
	}
}

// CheckTiers is like CheckReads, for tiered topics. It also checks the offsets at which the local log starts
// and the remote log ends.
func (c *Client) CheckTiers(topics []*client.Topic) {
	for c.pause(200 * time.Millisecond) {
		topic := c.Pick(topics...)
		index := c.Rand.Int32N(topic.Partitions)
		v := &logView{conn: c.dialLeader(topic, index), topic: topic, index: index, epoch: -1}
		for i, ok := 0, v.read(); ok && i < 4; i++ {
			c.Pick(v.tierBorders, v.tierBorders, v.byTime, v.largestTime, v.byOffset, v.epochEnd, v.allPartitions)()
		}
		v.close()
	}
}

// AppendOld tries to append a record of the given age to partition 0.
func (c *Client) AppendOld(topic *client.Topic, age time.Duration) {
	leader := c.dialLeader(topic, 0)
	defer leader.close()
	batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: c.T.UnixMilli() - age.Milliseconds()}})
	leader.call(client.ProduceRequest(topic, 0, 9, -1, batch))
}

// AppendAndRead appends a record to partition 0 with acks=all, and then fetches from the log start offset. It
// returns the duration of the Produce and the error code of the Fetch. The last result is false if ListOffsets
// or Produce returned an error code, as they do after a leader change.
func (c *Client) AppendAndRead(topic *client.Topic) (took time.Duration, code int16, ok bool) {
	v := &logView{conn: c.dialLeader(topic, 0), topic: topic, epoch: -1}
	defer v.close()
	records := []client.Record{{Timestamp: c.T.UnixMilli(), Value: make([]byte, 400)}}
	batch := client.Encode(client.NoProducer, records)
	start := v.listOffset(-2, -1)
	began := c.T.Now()
	resp, answered := v.ask(client.ProduceRequest(topic, 0, 9, -1, batch))
	if start.ErrorCode != 0 || (answered && resp.Topics[0].Partitions[0].ErrorCode != 0) {
		return 0, 0, false
	}
	took = c.T.Now().Sub(began)
	return took, v.fetch(v.fetchRequest(start.Offset)).ErrorCode, true
}
