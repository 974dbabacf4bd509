package model

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// logView is a committed prefix of a log, read from one process in one leader epoch. While the epoch and the
// log start stay the same, the correct result of every lookup can be computed from the view.
type logView struct {
	*conn
	topic                *client.Topic
	index, epoch         int32
	start, highWatermark int64
	batches              []logfile.Batch
	// records holds the records of v.batches that are at or above the log start offset.
	records []logfile.Record
}

// CheckReads reads random partitions and compares lookups by time, epoch and offset with what it read.
func (c *Client) CheckReads(topics []*client.Topic) {
	for c.pause(500 * time.Millisecond) {
		topic := c.Pick(topics...)
		c.checkPartition(topic, c.Rand.Int32N(topic.Partitions))
	}
}

// checkPartition does the checks of CheckReads for one partition. It returns what it read, or nil.
func (c *Client) checkPartition(topic *client.Topic, index int32) *logView {
	v := &logView{conn: c.dialLeader(topic, index), topic: topic, index: index, epoch: -1}
	defer v.close()
	if !v.read() {
		return nil
	}
	for range 10 {
		c.step("read", v.byTime, v.byTime, v.afterAllTimes, v.largestTime, v.epochEnd, v.byOffset, v.divergence, v.fencing, v.longPoll)
	}
	c.Pick(v.manyWaiters, v.pipelined, v.allPartitions)()
	c.Run.World.Probe("model-reads")
	return v
}

// servesLostRecords reports whether the given batches, fetched at offset, may hold records that the partition
// has lost in a permitted data loss. A broker other than the newest leader serves such records until it
// truncates its log.
func (v *logView) servesLostRecords(offset int64, got []logfile.Batch) bool {
	took := func(l checker.Loss) bool { return offset >= l.Offset && (len(got) == 0 || got[0].Epoch < l.Epoch) }
	if v.Run.Monitor == nil || !slices.ContainsFunc(v.Run.LossesOf(v.name()), took) {
		return false
	}
	leader := v.Run.Monitor.Replicas.Leader(v.name())
	return leader > 0 && v.Run.BrokerNodes[leader-1].Addr() != v.link.Addr
}

func (v *logView) read() bool {
	committed := int64(0)
	began := v.now()
	if m := v.Run.Monitor; m != nil {
		committed = m.Replicas.HighWatermark(v.name())
	}
	latest := v.listOffset(-1, -1)
	v.epoch = latest.LeaderEpoch
	v.highWatermark = latest.Offset
	earliest := v.listOffset(-2, v.epoch)
	v.start = earliest.Offset
	if latest.ErrorCode != 0 || earliest.ErrorCode != 0 {
		return false
	}
	v.Rec.Count(checker.ModelReads, 1)
	switch {
	case latest.Offset >= committed:
	case v.lostSince(v.topic, began):
		v.Rec.Excuse(checker.ModelReads, checker.LostRecords)
	case v.Run.Monitor.Quorum.State.Find(v.topic.ID, v.index).LeaderEpoch != v.epoch:
		v.Rec.Excuse(checker.ModelReads, checker.NewLeaderLag)
	default:
		v.failf(checker.HighWatermarkMonotonic, "ListOffsets returns %d as the latest offset after %d was committed", latest.Offset, committed)
	}
	for next, fetches := v.start, 0; next < v.highWatermark && fetches < 20; fetches++ {
		batches, _, _ := logfile.Scan(v.fetch(v.fetchRequest(next)).RecordBatches)
		for _, b := range batches {
			next = b.Last + 1
			if client.CountsAsEmpty(&b) {
				continue // a fetch returns this batch only while it ends the log, and not in every version
			}
			records, _ := b.Records()
			for _, r := range records {
				if b.LogAppendTime() {
					r.Timestamp = b.MaxTs
				}
				if r.Offset >= v.start {
					v.records = append(v.records, r)
				}
			}
			v.batches = append(v.batches, b)
		}
	}
	if len(v.records) > 0 && earliest.LeaderEpoch != v.batches[0].Epoch {
		v.failf(checker.ValidEpochCache, "ListOffsets returns epoch %d for the earliest offset, but its batch has epoch %d",
			earliest.LeaderEpoch, v.batches[0].Epoch)
	}
	return len(v.records) > 0
}

func (v *logView) name() string { return fmt.Sprintf("%s-%d", v.topic.Name, v.index) }

// failf reports a violation, unless the view is outdated because the leader epoch or the log start offset has
// changed.
func (v *logView) failf(invariant, format string, args ...any) {
	if now := v.listOffset(-2, v.epoch); now.ErrorCode == 0 && now.Offset == v.start {
		v.Rec.Failf(invariant, v.name(), "%s (%s leads in epoch %d, log start %d)", fmt.Sprintf(format, args...), v.link.Addr, v.epoch, v.start)
	}
}

func (v *logView) listOffset(timestamp int64, epoch int32) kmsg.ListOffsetsResponseTopicPartition {
	req := wire.ListOffsets(v.Version(4, 10), v.topic.Name, v.index, timestamp)
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
	switch timestamp {
	case -3:
		req.Version = v.Version(7, 10)
	case earliestLocal, latestTiered:
		req.Version = v.Version(9, 11)
	case earliestPending:
		req.Version = 11
	}

	if resp, ok := v.ask(req); ok {
		return resp.Topics[0].Partitions[0]
	}
	return kmsg.ListOffsetsResponseTopicPartition{ErrorCode: noResponse}
}

func (v *logView) fetchRequest(offset int64) *kmsg.FetchRequest {
	req, p := wire.Fetch(v.Version(10, 18), v.topic.Name, v.topic.ID, v.index, offset)
	p.CurrentLeaderEpoch = v.epoch
	p.PartitionMaxBytes = 32 << 10
	return req
}

func (c *conn) fetch(req *kmsg.FetchRequest) kmsg.FetchResponseTopicPartition {
	if resp, ok := c.ask(req); ok && resp.ErrorCode == 0 {
		return resp.Topics[0].Partitions[0]
	}
	return kmsg.FetchResponseTopicPartition{ErrorCode: noResponse}
}

func (v *logView) offsetForEpoch(epoch, current int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	if resp, ok := v.ask(wire.EpochEnds(v.Version(2, 4), v.topic.Name, v.index, current, epoch)); ok {
		return resp.Topics[0].Partitions[0]
	}
	return kmsg.OffsetForLeaderEpochResponseTopicPartition{ErrorCode: noResponse}
}

func (v *logView) byTime() {
	at := v.Pick(v.records...).Timestamp - v.Rand.Int64N(2)
	if at < 0 {
		return // ListOffsets treats negative timestamps as special values
	}
	want := v.records[slices.IndexFunc(v.records, func(r logfile.Record) bool { return r.Timestamp >= at })]
	if got := v.listOffset(at, v.epoch); got.ErrorCode == 0 && (got.Offset != want.Offset || got.Timestamp != want.Timestamp) {
		v.failf(checker.ValidIndexes, "ListOffsets for time %d returns offset %d with timestamp %d, want offset %d with timestamp %d",
			at, got.Offset, got.Timestamp, want.Offset, want.Timestamp)
	}
}

func (v *logView) largestTime() {
	want := slices.MaxFunc(v.records, func(a, b logfile.Record) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
	if got := v.listOffset(-3, v.epoch); got.ErrorCode == 0 && got.Offset >= 0 &&
		(got.Timestamp < want.Timestamp || (got.Timestamp == want.Timestamp && got.Offset > want.Offset)) {
		v.failf(checker.ValidIndexes, "ListOffsets returns the largest timestamp %d at offset %d, but offset %d has timestamp %d",
			got.Timestamp, got.Offset, want.Offset, want.Timestamp)
	}
}

// afterAllTimes looks up a timestamp later than every record in the view, and checks that any record found is
// below the high watermark.
func (v *logView) afterAllTimes() {
	at := slices.MaxFunc(v.records, func(a, b logfile.Record) int { return cmp.Compare(a.Timestamp, b.Timestamp) }).Timestamp + 1
	got, latest := v.listOffset(at, v.epoch), v.listOffset(-1, v.epoch)
	answered := got.ErrorCode == 0 && latest.ErrorCode == 0
	if at >= 0 && answered && got.Offset >= latest.Offset {
		v.failf(checker.ReadRecordsStay, "ListOffsets for time %d returns offset %d, which is not below the high watermark %d", at, got.Offset, latest.Offset)
	}
}

// finishedEpoch picks a random leader epoch that ends within the view. It also returns the last batch of that
// or an earlier epoch, and the epoch's end offset.
func (v *logView) finishedEpoch() (epoch int32, last logfile.Batch, end int64, ok bool) {
	first := v.batches[0].Epoch
	newest := v.batches[len(v.batches)-1].Epoch
	if first >= newest {
		return 0, last, 0, false
	}
	epoch = first + v.Rand.Int32N(newest-first)
	i := slices.IndexFunc(v.batches, func(b logfile.Batch) bool { return b.Epoch > epoch })
	last = v.batches[i-1]
	end = v.batches[i].Base
	hidden := end > last.Last+1 && v.Run.InGap(v.name(), end) // the view lacks the empty batches of a gap, with which the next epoch begins
	return epoch, last, end, !hidden
}

func (v *logView) epochEnd() {
	epoch, last, end, ok := v.finishedEpoch()
	if !ok {
		return
	}
	if got := v.offsetForEpoch(epoch, v.epoch); got.ErrorCode == 0 && (got.EndOffset != end || got.LeaderEpoch != last.Epoch) {
		v.failf(checker.ValidEpochCache, "OffsetForLeaderEpoch for epoch %d returns epoch %d with end offset %d, want epoch %d with end offset %d",
			epoch, got.LeaderEpoch, got.EndOffset, last.Epoch, end)
	}
}

// divergence checks that the leader reports a diverging epoch (KIP-595) when a fetch claims to have a record
// beyond the end of that epoch.
func (v *logView) divergence() {
	epoch, last, end, ok := v.finishedEpoch()
	if !ok {
		return
	}
	req := v.fetchRequest(end + 1)
	if epoch != last.Epoch {
		req = v.fetchRequest(end)
	}
	req.Version = v.Version(12, 18)
	req.Topics[0].Partitions[0].LastFetchedEpoch = epoch
	if got := v.fetch(req); got.ErrorCode == 0 && (got.DivergingEpoch.EndOffset != end || got.DivergingEpoch.Epoch != last.Epoch) {
		v.failf(checker.ValidEpochCache, "a fetch with last fetched epoch %d returns the diverging epoch %+v, want epoch %d with end offset %d",
			epoch, got.DivergingEpoch, last.Epoch, end)
	}
}

func (v *logView) byOffset() {
	want := v.Pick(v.batches...)
	limit := int32(harness.LogUniform[int64](v.Rand, 1, 8<<10))
	offset := max(v.start, want.Base+v.Rand.Int64N(want.Last-want.Base+1))
	req := v.fetchRequest(offset)
	*v.Pick(&req.MaxBytes, &req.Topics[0].Partitions[0].PartitionMaxBytes) = limit
	switch got := v.fetch(req); {
	case got.ErrorCode != 0 && !is(got.ErrorCode, kerr.OffsetOutOfRange), v.downloading(offset, &got):
	case !bytes.HasPrefix(got.RecordBatches, want.Raw):
		v.failf(checker.FetchesComplete, "a fetch at offset %d does not start with batch %d-%d", offset, want.Base, want.Last)
	case len(got.RecordBatches) > max(int(limit), len(want.Raw)):
		v.failf(checker.FetchesComplete, "a fetch of at most %d bytes returns %d bytes", limit, len(got.RecordBatches))
	}
}

// fencing checks that requests with a past or future leader epoch are rejected (KIP-320).
func (v *logView) fencing() {
	const far = 10_000
	wrong := v.Pick(v.epoch-1, v.epoch+far)
	other := v.conn
	if wrong < 0 {
		return
	}
	if wrong > v.epoch { // followers must also reject a future epoch, so ask any broker
		other = v.dialAny()
		defer other.close()
	}
	req := v.fetchRequest(v.start)
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = wrong
	if codes := []int16{other.fetch(req).ErrorCode, v.listOffset(-1, wrong).ErrorCode, v.offsetForEpoch(v.epoch, wrong).ErrorCode}; slices.Contains(codes, 0) {
		v.failf(checker.KafkaErrorCodes, "Fetch, ListOffsets and OffsetForLeaderEpoch with the wrong leader epoch %d return the unexpected codes %v",
			wrong, codes)
	}
}

// longPoll checks that a fetch that finds no records waits for its full MaxWaitMillis.
func (v *logView) longPoll() {
	req := v.fetchRequest(v.highWatermark)
	sent := v.T.Now()
	req.MinBytes = 1
	req.MaxWaitMillis = 1 + v.Rand.Int32N(100)
	got := v.fetch(req)
	wait := time.Duration(req.MaxWaitMillis) * time.Millisecond
	if took := v.T.Now().Sub(sent); got.ErrorCode == 0 && got.HighWatermark == v.highWatermark && took < wait-wait/1000 { // allow 0.1% for clock drift
		v.failf(checker.TimelyResponses, "a fetch with a maximum wait of %v returns empty after only %v", wait, took)
	}
}
