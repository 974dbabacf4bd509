package store

import (
	"fmt"
	"slices"

	"seedlog/checker"
)

// After returns a view of p in which the given remote segments precede the local ones. The checks that inspect
// files in the partition's directory still see only the local segments.
func (p *Partition) After(remote []Segment) *Partition {
	if len(remote) == 0 {
		return p
	}
	whole := *p.Stored()
	whole.Segments = slices.Concat(remote, whole.Segments)
	whole.local = p
	return whole.Restored(p.archive)
}

// Local returns the partition without the remote segments that [Partition.After] added.
func (p *Partition) Local() *Partition {
	if p.local != nil {
		return p.local
	}
	return p
}

// CheckSnapshot checks I17 for a producer snapshot from outside p's directory: it must match a replay of p up
// to its log end offset.
func (p *Partition) CheckSnapshot(snapshot []byte, o Options) (v checker.Verdict) {
	s, err := parseSnapshot(p.LogEndOffset(), snapshot)
	if err != nil {
		v.Failf(checker.ProducerStateMatchesLog, p.Name, "the producer snapshot at offset %d: %v", s.Offset, err)
		return v
	}
	with := *p
	with.Snapshots = []Snapshot{s}
	with.checkSnapshots(&v, o)
	return v
}

// CheckEpochs checks that the given leader epoch cache, which comes from outside p's directory, agrees with
// p's batches (invariant I12).
func (p *Partition) CheckEpochs(epochs []Epoch, logStart int64) (v checker.Verdict) {
	with := *p
	with.Epochs = epochs
	with.HasEpochs = true
	with.checkEpochs(&v, Options{LogStartOffset: logStart})
	return v
}

// Eviction is the content of the file remote-log-checkpoint. It says that the segments below offset Below need
// no local copy, because the remote log with this Generation has them.
type Eviction struct{ Generation, Below int64 }

// EvictionFile is the name of the file that holds an [Eviction].
const EvictionFile = "remote-log-checkpoint"

// ParseEviction parses the contents of an [EvictionFile]. It returns false if they are empty or malformed.
func ParseEviction(file []byte) (e Eviction, ok bool) {
	if len(file) == 0 {
		return e, false
	}
	_, err := fmt.Sscanf(string(file), "0\n%d %d\n", &e.Generation, &e.Below)
	return e, err == nil
}
