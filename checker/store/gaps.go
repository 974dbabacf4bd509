package store

import (
	"encoding/binary"

	"seedlog/checker/logfile"
)

// Drop records that an operator has accepted the loss of batch b. The checker then allows any replica to lack
// b, as it does for a batch that compaction has removed.
func (a *Archive) Drop(b logfile.Batch) { a.add(&b, nil) }

// DropDeleted is like Drop, for a batch below the log start that a repair has left out of the given batches. If
// they have a placeholder at b's last offset, that may have a lower leader epoch than b, because the leader
// epoch cache does not cover deleted offsets.
func (a *Archive) DropDeleted(b logfile.Batch, repaired []logfile.Batch) {
	a.Drop(b)
	for i := range repaired {
		if p := &repaired[i]; placeholder(p) && p.Last == b.Last && p.Epoch < b.Epoch {
			a.add(&b, p)
		}
	}
}

// AddGap records that the offsets [from, to) were compacted away before the run began. [Archive.Restore] fills
// them with one batch without records.
func (a *Archive) AddGap(from, to int64, epoch int32) {
	raw := make([]byte, 61)
	binary.BigEndian.PutUint64(raw, uint64(from))
	a.Drop(logfile.Batch{Base: from, Last: to - 1, Epoch: epoch, BaseTs: -1, MaxTs: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, Raw: raw})
}

// isGap reports whether b is a placeholder batch that AddGap created. A placeholder has magic byte 0, which no
// batch that a broker stores during a run has.
func isGap(b *logfile.Batch) bool { return b.Raw[16] == 0 }
