package answers

// This file judges the offsets that a leader looks up. Its evidence is the leader's own earlier responses in the same epoch, and the
// batches that the ledger has seen it write.

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/scenarios/observers/ledger"
)

// The special values in a ListOffsets request.
const (
	consumerReplica = -1

	timeLatest   = -1
	timeEarliest = -2
	timeMax      = -3
)

// noteCommitted records that a response shows all records below an offset as committed.
func (r *result) noteCommitted(offset int64) {
	t := r.steadyTerm(r.log())
	// A consumer that waits in an offset gap gets its own offset as the high watermark.
	if t != nil && !r.partitionEver(func(p *meta.Partition) bool { return offset <= p.Removals.Gap.To && p.Removals.Gap.To > 0 }) {
		t.committed.raise(r.processes.now(), offset)
	}
}

func produced(a *answer, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && req.Acks == -1 {
				a.about(t.Topic, t.TopicID, p.Partition).noteCommitted(p.BaseOffset + 1)
			}
		}
	}
}

// fetched checks that a leader's high watermark does not fall behind what it has shown before, and where it sends its consumers.
func fetched(a *answer, _ *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.HighWatermark >= 0 {
				a.about(t.Topic, t.TopicID, p.Partition).requireHighWatermark(p.HighWatermark)
			}
			if p.ErrorCode == 0 && resp.Version >= 11 && p.PreferredReadReplica >= 0 {
				a.about(t.Topic, t.TopicID, p.Partition).requireRedirection(p.PreferredReadReplica)
			}
		}
	}
}

// requireRedirection checks that only a leader names a preferred read replica, and only one of its followers (KIP-392). Followers that
// did so too could pass a consumer back and forth.
func (r *result) requireRedirection(to int32) {
	right := r.partitionEver(func(p *meta.Partition) bool { return p.Leader == r.node.ID }) &&
		to != r.node.ID && r.partitionEver(func(p *meta.Partition) bool { return slices.Contains(p.Replicas, to) })
	r.requireRight(r.Subject, unless(right, "the node sends a consumer to node %d, but was not the leader of that follower", to))
}

func (r *result) requireHighWatermark(offset int64) {
	if t := r.steadyTerm(r.log()); t != nil {
		if known := t.committed.before(r.Asked); offset < known {
			r.requireRight(r.Subject, fmt.Errorf("the high watermark is %d, but the leader has shown %d before", offset, known))
		}
		r.noteCommitted(offset)
	}
}

func offsetsListed(a *answer, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	if req.ReplicaID != consumerReplica {
		return
	}
	asked := map[*ledger.Log]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			asked[a.about(t.Topic, meta.UUID{}, p.Partition).log()] = p.Timestamp
		}
	}

	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r := a.about(t.Topic, meta.UUID{}, p.Partition)
			log := r.log()
			if term := a.steadyTerm(log); p.ErrorCode == 0 && term != nil {
				r.requireLookup(log, term, asked[log], &p)
			}
		}
	}
}

// requireLookup checks the offset that a steady leader has found for a timestamp.
func (r *result) requireLookup(log *ledger.Log, t *term, timestamp int64, found *kmsg.ListOffsetsResponseTopicPartition) {
	readCommitted := r.Request.(*kmsg.ListOffsetsRequest).IsolationLevel == 1
	committed := t.committed.before(r.Asked)
	switch {
	case timestamp == timeEarliest, timestamp == timeLatest && readCommitted:
		r.requireRight(r.Subject, unless(found.Offset >= 0, "the leader finds no offset for the timestamp %d", timestamp))
	case timestamp == timeLatest:
		r.requireRight(r.Subject, unless(found.Offset >= t.start, "the latest offset is %d, but the leader's epoch began at %d", found.Offset, t.start))
		r.requireHighWatermark(found.Offset)
	case readCommitted || r.everCompacted(log):
		// An open transaction hides records from this client, and compaction removes records that the ledger still has.
	case timestamp >= 0:
		r.requireRight(r.Subject, noEarlierMatch(recordsBelow(log, r.node.ID, committed), timestamp, found.Offset))
	case timestamp == timeMax && found.Offset >= 0:
		r.requireRight(r.Subject, noLaterTimestamp(recordsBelow(log, r.node.ID, committed), found.Timestamp))
	}
}

// noEarlierMatch returns an error if one of the batches has a record at or after the timestamp, and lies below the offset that was found.
// That offset is -1 if none was found.
func noEarlierMatch(batches iter.Seq[*ledger.Batch], timestamp, found int64) error {
	for b := range batches {
		if b.MaxTs >= timestamp && (found < 0 || b.Last < found) {
			return fmt.Errorf("the offset for the timestamp %d is %d, but the committed %v has the timestamp %d", timestamp, found, b, b.MaxTs)
		}
	}
	return nil
}

// noLaterTimestamp returns an error if one of the batches has a later timestamp than the largest that was found.
func noLaterTimestamp(batches iter.Seq[*ledger.Batch], largest int64) error {
	for b := range batches {
		if b.MaxTs > largest {
			return fmt.Errorf("the largest timestamp is %d, but the committed %v has the timestamp %d", largest, b, b.MaxTs)
		}
	}
	return nil
}

// leaderLog yields the batches of a leader's log that no replica has begun to delete, from the last to the first.
func leaderLog(log *ledger.Log, node int32) iter.Seq[*ledger.Batch] {
	return func(yield func(*ledger.Batch) bool) {
		for b := log.Tip(node).Batch; b != nil && b.Base >= log.Start && yield(b); b = b.Prev {
		}
	}
}

// recordsBelow is like leaderLog, for the batches that have producers' records and end below an offset.
func recordsBelow(log *ledger.Log, node int32, end int64) iter.Seq[*ledger.Batch] {
	return func(yield func(*ledger.Batch) bool) {
		for b := range leaderLog(log, node) {
			if b.Last < end && b.Count > 0 && !b.IsControl() && !yield(b) {
				return
			}
		}
	}
}

// everCompacted reports whether compaction may have removed records of a log.
func (a *answer) everCompacted(log *ledger.Log) bool {
	return versions(a.l.Metadata.Versions).ever(func(image *meta.Image) bool {
		policy, own := image.Config(meta.TopicResource, log.Topic).Get("cleanup.policy")
		return (own && strings.Contains(policy, "compact")) || (!own && image.TopicByID(log.TopicID) != nil && a.compactsByDefault(image))
	})
}

func (a *answer) compactsByDefault(image *meta.Image) bool {
	policy, _ := image.Config(meta.BrokerResource, "").Get("log.cleanup.policy")
	return strings.Contains(policy+a.r.Settings["log.cleanup.policy"], "compact")
}

// epochsEnded checks the end offset of each leader epoch against the leader's log. A consumer that gets too low an offset repeats records,
// and one that gets too high an offset misses a truncation.
func epochsEnded(a *answer, req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
	for i, t := range resp.Topics[:min(len(resp.Topics), len(req.Topics))] {
		asked := req.Topics[i].Partitions
		for k, p := range t.Partitions[:min(len(t.Partitions), len(asked))] {
			r := a.about(t.Topic, meta.UUID{}, p.Partition)
			log := r.log()
			if term := a.steadyTerm(log); p.ErrorCode == 0 && term != nil && asked[k].LeaderEpoch >= 0 {
				a.requireRight(r.Subject, r.checkEpochEnd(log, term, asked[k].LeaderEpoch, p.EndOffset))
			}
		}
	}
}

func (r *result) checkEpochEnd(log *ledger.Log, t *term, epoch int32, end int64) error {
	switch {
	case epoch > t.epoch:
		return unless(end == -1, "the future epoch %d ends at %d", epoch, end)
	case epoch == t.epoch:
		least := max(t.start, t.committed.before(r.Asked))
		return unless(end >= least, "the current epoch %d ends at %d, but the log had reached %d", epoch, end, least)
	case end < 0:
		return fmt.Errorf("the leader of epoch %d has no end for the epoch %d", t.epoch, epoch)
	case end > max(t.start, startOf(log, t)):
		return fmt.Errorf("the epoch %d ends at %d, but the current one began at %d", epoch, end, t.start)
	case r.everCompacted(log):
		return nil // a replica that copied a compacted log begins each epoch at the first batch that it got
	}

	batches := slices.Collect(leaderLog(log, r.node.ID))
	wrong := slices.IndexFunc(batches, func(b *ledger.Batch) bool { return b.Count > 0 && (b.Epoch <= epoch) != (b.Last < end) })
	if wrong >= 0 {
		return fmt.Errorf("the epoch %d ends at %d, but the leader's log has %v", epoch, end, batches[wrong])
	}
	return nil
}
