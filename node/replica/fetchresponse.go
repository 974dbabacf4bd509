package replica

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/partition"
)

const (
	// A follower that is catching up spends most of its time verifying and writing. A Fetch response therefore gets
	// one task for each appendShareBytes of records, up to appendTasks. Starting a task costs more than a small append.
	appendShareBytes = 512 << 10
	appendTasks      = 4
)

// fetchedPartition is one partition's part of a Fetch response.
type fetchedPartition struct {
	x        *followedPartition
	response *kmsg.FetchResponseTopicPartition
	step     partition.Step // the outcome of applying it
}

// beginsEpoch reports whether the records are probably the first of the current leader epoch, which the log must
// store before it appends them.
func (p fetchedPartition) beginsEpoch() bool {
	return len(p.response.RecordBatches) > 0 && p.x.requested.lastEpoch < p.x.epoch
}

// requestedIn returns the partitions of r that the fetcher asked for, each at most once, and the size of their
// records. The result is valid until the next call.
func (f *fetcher) requestedIn(r *kmsg.FetchResponse) (parts []fetchedPartition, bytes int) {
	parts = f.fetched[:0]
	f.responses++
	for i := range r.Topics {
		topic := &r.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			if x := f.requested[Key{topic.TopicID, p.Partition}]; x != nil && x.lastResponse != f.responses {
				x.lastResponse = f.responses
				parts, bytes = append(parts, fetchedPartition{x: x, response: p}), bytes+len(p.RecordBatches)
			}
		}
	}
	f.fetched = parts
	return parts, bytes
}

// applyAll applies the partitions that requestedIn found, and returns when all are done. The next fetch must not begin
// earlier, because its offsets tell the leader what this replica has written.
func (f *fetcher) applyAll(t *task.T, bytes int) {
	tasks := min(bytes/task.Knob(f.env.rt, "append-share-bytes", 16, appendShareBytes), appendTasks)
	if len(f.fetched) > 1 && slices.ContainsFunc(f.fetched, fetchedPartition.beginsEpoch) {
		// Do not wait for the first sync. A producer with few requests in flight reaches only a few partitions per
		// response, so after a failover that wait would be repeated many times.
		tasks = task.DiskTasks
	}
	task.Spread(t, "append fetched", tasks, task.DiskTasks, len(f.fetched), f.applyStep)
}

// applyOne applies f.fetched[i].
func (f *fetcher) applyOne(t *task.T, i int) {
	p := &f.fetched[i]
	hasRecords := len(p.response.RecordBatches) > 0
	if hasRecords {
		p.x.turn = 0
	}
	p.step = f.handlePartition(t, p.x, p.response)
	if hasRecords && !p.x.p.behind() {
		p.x.awaitedUntil = t.Now().Add(millis(f.env.config().ReplicaLagTimeMaxMs))
	}
}
