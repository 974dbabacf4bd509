package store

import (
	"encoding/binary"

	"seedlog/checker/logfile"
)

// Drop records that an operator has accepted the loss of b. Like a batch that compaction dropped, it may then
// be missing from any replica.
func (a *Archive) Drop(b logfile.Batch) { a.add(&b, nil) }

// AddGap records that the offsets [from, to) were compacted away before the run began. [Archive.Restore] fills
// them with one batch without records.
func (a *Archive) AddGap(from, to int64, epoch int32) {
	raw := make([]byte, 61)
	binary.BigEndian.PutUint64(raw, uint64(from))
	a.Drop(logfile.Batch{Base: from, Last: to - 1, Epoch: epoch, BaseTs: -1, MaxTs: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, Raw: raw})
}

// isGap reports whether b is a stand-in that AddGap created. Those have magic 0, unlike any batch that a run
// stores.
func isGap(b *logfile.Batch) bool { return b.Raw[16] == 0 }
