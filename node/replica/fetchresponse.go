package replica

import (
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
	x        *followed
	response *kmsg.FetchResponseTopicPartition
	step     partition.Step // the outcome of applying it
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

// applyAll applies the partitions of a response, and returns when all are done. The next fetch must not begin
// earlier, because its offsets tell the leader what this replica has written.
func (f *fetcher) applyAll(t *task.T, parts []fetchedPartition, bytes int) {
	tasks := min(bytes/task.Knob(f.env.rt, "append-share-bytes", 16, appendShareBytes), len(parts), appendTasks)
	if tasks <= 1 {
		for i := range parts {
			parts[i].step = f.handlePartition(t, parts[i].x, parts[i].response)
		}
		return
	}
	var taken task.Int64
	apply := func(t *task.T) {
		for i := taken.Add(1) - 1; i < int64(len(parts)); i = taken.Add(1) - 1 {
			parts[i].step = f.handlePartition(t, parts[i].x, parts[i].response)
		}
	}
	others := t.Group().Sub("append fetched")
	defer others.Stop()
	for range tasks - 1 {
		others.Go("append fetched", apply)
	}
	apply(t)
	others.Wait(t)
}
