package workload

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"seedlog/scenarios/client"
	"seedlog/scenarios/client/model"
	"seedlog/scenarios/harness"
	"seedlog/storage/record"
)

// drawExtremes adds, in some runs, a client that writes records with extreme values. Its topic may have the
// longest legal name. If the topic is compacted or tiered, its log may begin with gaps of billions of offsets.
func drawExtremes(r *harness.Run, c *Clients) {
	rng := r.Rand("extremes")
	odds := 4
	if r.Tiers != nil {
		odds = 2 // no other workload uploads huge gaps
	}
	if !r.Profile.Draws(rng, harness.Extremes, odds) {
		return
	}
	topic := &client.Topic{
		Name: oneOf(rng, "extreme", "e.-_1-0", strings.Repeat("e", 249)), Partitions: 1, Replication: int16(min(3, len(r.BrokerNodes))),
		MaxBatchBytes: int(harness.LogUniform[int64](rng, 1<<10, 256<<10)),
	}
	if rng.IntN(16) == 0 {
		topic.MaxBatchBytes = 1<<20 + 12 // the default of max.message.bytes
	}
	policy := oneOf(rng, "delete", "compact")
	configs := [][2]string{
		{"cleanup.policy", policy}, {"retention.ms", "-1"}, {"min.cleanable.dirty.ratio", "0"},
		{"max.message.bytes", fmt.Sprint(topic.MaxBatchBytes)}, {"internal.segment.bytes", fmt.Sprint(topic.MaxBatchBytes << rng.IntN(3))},
		{"message.timestamp.after.max.ms", fmt.Sprint(int64(math.MaxInt64))},
		{"index.interval.bytes", fmt.Sprint(oneOf(rng, 0, 1, 4096, math.MaxInt32))}, {"segment.index.bytes", fmt.Sprint(oneOf(rng, 24, 100, 10_000))},
		{"segment.ms", fmt.Sprint(oneOf[int64](rng, 1, 604_800_000, math.MaxInt64))},
	}
	if policy == "delete" {
		configs = append(configs, r.TieredSettings()...)
	}
	headerOnly := r.Rand("header-validation").IntN(2) == 0
	if headerOnly {
		configs = append(configs, [2]string{"compression.validation", "header"})
	}
	if !createPrivate(r, topic, configs) {
		return
	}
	if (policy == "compact" || r.Tiers != nil) && r.Gate(harness.TimingPart, "offset-gaps").Pass() {
		replaceLog(r, topic, "offset-gaps", func() map[int64][]byte { return gappedSegments(r, rng, topic.Name+"-0") })
	}
	addModelClient(r, c, "extremes "+policy, func(m *model.Client) { m.CheckExtremes(topic, policy == "compact", headerOnly) })
}

// gappedSegments returns segment contents, keyed by base offset, with the huge offset gaps that years of
// compaction leave. A segment's offsets can span the full 31-bit range that its index supports. Some gaps end in a
// marker, like those of a restore.
func gappedSegments(r *harness.Run, rng *rand.Rand, partition string) map[int64][]byte {
	segments := map[int64][]byte{}
	next := int64(0)
	for range 1 + rng.IntN(4) {
		base := next
		last := base + oneOf[int64](rng, 1<<16, math.MaxInt32/2, math.MaxInt32-rng.Int64N(6), math.MaxInt32)
		for _, offset := range []int64{base + rng.Int64N(2)*min(base, 1000), base + 2000, last} {
			if offset > next {
				r.Archive(partition).AddGap(next, offset, 0)
			}
			batch := client.Encode(client.NoProducer,
				[]client.Record{{Timestamp: r.BrokerNodes[0].LatestUnixMilli(), Key: []byte{byte(rng.IntN(8))}, Value: []byte("old")}})
			if offset > next && rng.IntN(4) == 0 {
				batch = record.AppendEndTxnBatch(nil, client.GapProducerID, 0, record.EndTxnMarker{Type: record.Abort}, record.NoTimestamp)
			}
			binary.BigEndian.PutUint64(batch, uint64(offset))
			binary.BigEndian.PutUint32(batch[12:], 0) // the leader epoch
			segments[base] = append(segments[base], batch...)
			next = offset + 1
		}
	}
	return segments
}
