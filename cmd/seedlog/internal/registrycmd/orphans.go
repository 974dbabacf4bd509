package registrycmd

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/serde"
)

// The sample of each partition begins this many offsets before the end, because the last ones may be transaction markers.
const (
	sampleOffsets = 10
	sampleBytes   = 16 << 10
)

// refuseOrphans fails if the cluster has records whose schemas went with the registry's deleted topic. That deletion was
// probably a mistake, and new schemas would be in the way of undoing it. New IDs are safe anyway, so a short look at
// the topics that the user may read is enough.
func refuseOrphans(ctx context.Context, cl *kgo.Client, schemasTopic string) error {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	topics, _ := cli.Topics(ctx, cl)
	topics.FilterInternal()
	starts, ends := cli.LogBounds(ctx, cl, topics, false)

	for _, topic := range topics.Sorted() {
		for _, p := range topic.Partitions.Numbers() {
			start, end := starts[topic.Topic][p].Offset, ends[topic.Topic][p].Offset
			if start >= end || ctx.Err() != nil {
				continue
			}

			fetch := cli.Fetch{Topic: topic, Partition: p, Offset: max(start, end-sampleOffsets), MaxBytes: sampleBytes}
			if slices.ContainsFunc(sample(ctx, cl, fetch), namesSchema) {
				return fmt.Errorf("the topic %s was deleted, but %s still has records with schema IDs. To get their schemas back, delete the new, "+
					"empty %[1]s and run `seedlog topic undelete %[1]s`. To go on without them, run `seedlog registry skip-ids --topic %[1]s`",
					schemasTopic, topic.Topic)
			}
		}
	}
	return nil
}

// sample returns the records of one fetch, or none if it fails.
func sample(ctx context.Context, cl *kgo.Client, fetch cli.Fetch) []*kgo.Record {
	raw, _, err := fetch.Send(ctx, cl)
	if err != nil {
		return nil
	}
	opts := kgo.ProcessFetchPartitionOpts{Topic: fetch.Topic.Topic, Partition: fetch.Partition, Offset: fetch.Offset}
	fetched, _ := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
	return fetched.Records
}

// namesSchema reports whether a record is in the wire format of a registry's serializers.
func namesSchema(r *kgo.Record) bool {
	hasID := func(data []byte) bool {
		return len(data) > 4 && data[0] == 0 && int32(binary.BigEndian.Uint32(data[1:])) > 0
	}
	isID := func(h kgo.RecordHeader) bool { return h.Key == serde.Key.Header() || h.Key == serde.Value.Header() }
	return hasID(r.Key) || hasID(r.Value) || slices.ContainsFunc(r.Headers, isID)
}
