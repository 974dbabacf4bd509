package workload

import (
	"fmt"
	"math"
	"strconv"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/queue"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/shareclient"
	"seedlog/scenarios/client/txnclient"
	"seedlog/scenarios/harness"
)

// Verify implements harness.Check.
func (w *shares) Verify(r *harness.Run) {
	h := &w.group.History
	h.LetterLosses = r.LossesOf(deadLetterTopic + "-0")
	w.readDeadLetters(r)
	for _, p := range w.group.Partitions {
		p.Losses = r.LossesOf(p.Name)
		p.StateLosses = w.losses.of(r, w.group.ID, p.Topic, p.Index)
		p.Compacted = func(offset int64) bool { return r.Archive(p.Name).Removed(offset) }
		w.readQueue(r, p)
		if p.Pending == "" {
			continue
		}
		r.Count(checker.ShareRecords, 1)
		switch {
		case p.StateLosses.Overlap(w.drainedFrom, math.MaxInt64):
			// The group may stall: a leader may notice lost share state only when a new session makes it reread the state.
			r.Excuse(checker.ShareRecords, checker.LossWindow)
		default:
			r.Failf(checker.Liveness, p.Name, "the share group does not finish: %s", p.Pending)
		}
	}
	r.Verdict.Merge(h.Check())
}

func (w *shares) readDeadLetters(r *harness.Run) {
	longestReplica(r, txnclient.Partition{Topic: &client.Topic{Name: deadLetterTopic}}).Batches(func(b *logfile.Batch) {
		records, _ := b.Records()
		for _, record := range records {
			headers := map[string]string{}
			for _, h := range record.Headers {
				headers[h.Key] = string(h.Value)
			}
			get := func(name string) string { return headers["__dlq.errors."+name] }
			offset, _ := strconv.ParseInt(get("offset"), 10, 64)
			count, _ := strconv.ParseInt(get("delivery.count"), 10, 16)
			for _, p := range w.group.Partitions {
				if get("group") == w.group.ID && p.Name == fmt.Sprintf("%s-%s", get("topic"), get("partition")) {
					p.DeadLetters = append(p.DeadLetters, queue.DeadLetter{Record: queue.Record{Offset: offset, Value: record.Value}, Count: int16(count)})
				}
			}
		}
	})
}

// readQueue fills in p's records and transaction markers from the longest replica on disk. For a keyed topic
// it keeps only what compaction cannot remove: the latest record of each key, unless that is a tombstone.
func (w *shares) readQueue(r *harness.Run, p *shareclient.Partition) {
	p.Markers = map[int64]queue.Marker{}
	p.Oversized = map[int64]bool{}
	open := map[int64][]int64{}
	latest := map[string]int64{}
	var all []logfile.Record
	longestReplica(r, txnclient.Partition{Topic: p.Topic, Index: p.Index}).Batches(func(b *logfile.Batch) {
		if marker, ok := b.Marker(); ok {
			for _, offset := range open[b.ProducerID] {
				p.Markers[offset] = queue.Marker{Offset: b.Base, Abort: !marker.Commit}
			}
			delete(open, b.ProducerID)
			return
		}
		records, _ := b.Records()
		for _, record := range records {
			all = append(all, record)
			latest[string(record.Key)] = record.Offset
			if b.IsTransactional() {
				open[b.ProducerID] = append(open[b.ProducerID], record.Offset)
			}
		}
	})
	for _, record := range all {
		p.Oversized[record.Offset] = letterOverhead+len(record.Key)+len(record.Value) > w.letterBytes
		if p.Topic.Keys == 0 || (record.Value != nil && latest[string(record.Key)] == record.Offset) {
			p.Records = append(p.Records, queue.Record{Offset: record.Offset, Value: record.Value})
		}
	}
	if r.Monitor != nil {
		highest, _ := r.Monitor.HighestStart(r.BrokerNodes[0].Node, p.Name)
		p.Deleted = max(p.Deleted, highest)
	}
}
