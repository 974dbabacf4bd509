package client

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

var errEmptyBatch = fmt.Errorf("%w: a consumer was sent an empty batch", ErrProtocol)

// GapProducerID is the producer of the markers that stand for those with which a restore ends an offset gap. No client
// gets this ID.
const GapProducerID = 1<<32 - 1

// CountsAsEmpty reports whether a batch has nothing for a consumer: it has no records, or is the marker of a gap.
func CountsAsEmpty(b *logfile.Batch) bool { return b.Count == 0 || b.ProducerID == GapProducerID }

// InvariantOf returns the name of the invariant to report for an ErrProtocol error.
func InvariantOf(err error) string {
	if errors.Is(err, errEmptyBatch) {
		return checker.FetchesComplete
	}
	return checker.TimelyResponses
}

// checkEmptyBatches rejects a consumer's Fetch response that has a batch without records, unless that batch
// ends at the high watermark (for read_committed, at the last stable offset). Such batches break real clients:
// kafka-go reads again from offset 1, and KafkaJS gets stuck.
//
// kafka-go would hand a gap's marker to the application, so that counts as an empty batch, and must not follow other batches.
func checkEmptyBatches(req kmsg.Request, resp kmsg.Response) error {
	fetch, ok := req.(*kmsg.FetchRequest)
	if !ok || fetch.ReplicaID >= 0 || fetch.ReplicaState.ID >= 0 {
		return nil
	}
	for _, topic := range resp.(*kmsg.FetchResponse).Topics {
		for _, p := range topic.Partitions {
			end := p.HighWatermark
			if fetch.IsolationLevel == 1 && fetch.Version >= 4 {
				end = p.LastStableOffset
			}
			batches, _, _ := logfile.Scan(p.RecordBatches)
			for i, b := range batches {
				if (CountsAsEmpty(&b) && b.Last+1 != end) || (b.ProducerID == GapProducerID && i > 0) {
					return fmt.Errorf("%w: partition %d, offsets %d-%d, end offset %d", errEmptyBatch, p.Partition, b.Base, b.Last, end)
				}
			}
		}
	}
	return nil
}
