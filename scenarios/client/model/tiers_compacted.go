package model

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
)

// CheckOnceCompacted fills partition 0 of a compacted topic after the faults have ended, and enables tiered
// storage once the partition has been compacted. A fetch at any offset that is then only in the object store
// must reach the next record that compaction had to keep.
func (c *Client) CheckOnceCompacted(topic *client.Topic) {
	latest := c.writeKeys(topic)
	if latest == nil {
		return
	}
	v := &logView{topic: topic, epoch: -1}
	retry := func(step func() bool) bool {
		return c.Retry(func() bool {
			v.conn = c.dialLeader(topic, 0)
			defer v.close()
			return step()
		})
	}
	compacted := func() bool {
		batches, _, _ := logfile.Scan(v.fetch(v.fetchRequest(0)).RecordBatches)
		return len(batches) > 0 && (batches[0].Base > 0 || batches[0].Count == 0)
	}
	tiered := func() bool {
		settings := [][2]string{{"cleanup.policy", "delete"}, {"remote.storage.enable", "true"}, {"local.retention.bytes", "0"}}
		return c.Configure(c.T, kmsg.ConfigResourceTypeTopic, topic.Name, settings...) == nil
	}
	last := latest[len(latest)-1]
	if !retry(compacted) || !retry(tiered) || !retry(func() bool { return v.listOffset(earliestLocal, -1).Offset > last }) {
		return
	}
	for range 12 {
		from := c.Rand.Int64N(last + 1)
		i, _ := slices.BinarySearch(latest, from)
		next := from
		want := latest[i]
		reached := retry(func() bool {
			batches, _, _ := logfile.Scan(v.fetch(v.fetchRequest(next)).RecordBatches)
			for _, b := range batches {
				next = b.Last + 1
				if b.Last >= want {
					if b.Base != want || b.Count != 1 {
						c.Rec.Failf(checker.FetchesComplete, v.name(), "a consumer that starts at %d does not get the record at %d", from, want)
					}
					return true
				}
			}
			return false
		})
		c.Rec.Count(checker.RemoteReads, 1)
		if !reached {
			c.Rec.Failf(checker.FetchesComplete, v.name(), "a consumer that starts at %d stays at %d, before the record at %d", from, next, want)
			return
		}
	}
}

// writeKeys writes single-record batches with repeating keys, so that compaction can remove most of them,
// including the first. It returns the sorted offsets of each key's latest record, or nil if a write failed.
func (c *Client) writeKeys(topic *client.Topic) (latest []int64) {
	leader := c.dialLeader(topic, 0)
	offsets := map[byte]int64{}
	defer leader.close()
	for i := range 10 + c.Rand.IntN(30) {
		key := byte(0)
		if i > 1 {
			key = c.Pick(0, 1, 2, byte(i))
		}
		batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: c.T.UnixMilli(), Key: []byte{key}, Value: make([]byte, 100+c.Rand.IntN(300))}})
		resp, ok := leader.ask(client.ProduceRequest(topic, 0, 9, -1, batch))
		if !ok || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return nil
		}
		offsets[key] = resp.Topics[0].Partitions[0].BaseOffset
	}
	return slices.Sorted(maps.Values(offsets))
}
