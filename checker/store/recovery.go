package store

import (
	"bytes"
	"fmt"
	"slices"

	"seedlog/checker"
)

// Recovered is the expected result of recovering a partition after a crash.
type Recovered struct {
	// LogEndOffset is where the log ends after recovery.
	LogEndOffset int64
	// Corrupt describes damage below the recovery point, or is empty. Such a log must not be truncated, and a sole
	// replica goes offline.
	Corrupt string
	// GapBelowStart is set if offsets are missing below the log start. A repair can leave such a gap, because it
	// does not restore deleted records.
	GapBelowStart bool
	// Restarted is set if the stored batches end below the log start offset. Recovery then starts an empty log at
	// that offset, and discards the producer state.
	Restarted bool
	before    *Partition
	// kept holds the batches below LogEndOffset.
	kept []stored
}

// Recover computes the expected result of recovery. Everything below the recovery point is synced. Above it,
// the log is truncated at the first invalid batch. After a clean shutdown the whole log must be valid.
//
// A batch's offset and epoch are outside its CRC and may be torn, so a valid batch must also continue the
// previous one. Segments below the log start are ignored, because a power loss may undo any of their
// deletions. A log that ends below its start offset restarts there (I14).
func (p *Partition) Recover(recoveryPoint, logStart int64, clean bool) Recovered {
	r := Recovered{before: p}
	epoch := int32(-1)
	segments := p.Segments
	for len(segments) > 1 && segments[1].Base <= logStart {
		segments = segments[1:]
	}
	if len(segments) == 0 {
		r.LogEndOffset = logStart
		r.Restarted = logStart > 0
		return r
	}
	next := segments[0].Base
	for i := range segments {
		s := &segments[i]
		if s.Base != next {
			r.LogEndOffset = next
			return r.damaged(recoveryPoint, clean, fmt.Sprintf("a segment starts at offset %d, want %d", s.Base, next))
		}
		for j := range s.Batches {
			// A repair does not restore deleted records, so it may leave a gap below the log start.
			if base := s.Batches[j].Base; base < next || base > max(next, logStart) {
				r.LogEndOffset = next
				why := fmt.Sprintf("found batch %d-%d, want one that starts at offset %d", s.Batches[j].Base, s.Batches[j].Last, next)
				return r.damaged(recoveryPoint, clean, why)
			}
			if s.Batches[j].Epoch < epoch {
				r.LogEndOffset = next
				why := fmt.Sprintf("batch %d-%d has epoch %d after the higher epoch %d", s.Batches[j].Base, s.Batches[j].Last, s.Batches[j].Epoch, epoch)
				return r.damaged(recoveryPoint, clean, why)
			}
			r.GapBelowStart = r.GapBelowStart || s.Batches[j].Base > next
			next = s.Batches[j].Last + 1
			epoch = s.Batches[j].Epoch
			r.kept = append(r.kept, stored{s.Batches[j].Base, s.Batches[j].Last, s.Batches[j].Raw})
		}
		if s.Why != "" {
			r.LogEndOffset = next
			return r.damaged(recoveryPoint, clean, s.Why)
		}
	}
	r.LogEndOffset = max(next, logStart)
	r.Restarted = next < logStart
	return r.damaged(recoveryPoint, clean, "the log ends")
}

// damaged handles invalid or missing data at r.LogEndOffset. It sets Corrupt unless a torn tail can explain
// the damage.
func (r Recovered) damaged(recoveryPoint int64, clean bool, why string) Recovered {
	if r.LogEndOffset < recoveryPoint {
		r.Corrupt = fmt.Sprintf("at offset %d, below the recovery point %d: %s", r.LogEndOffset, recoveryPoint, why)
	} else if clean && why != "the log ends" {
		r.Corrupt = fmt.Sprintf("at offset %d, though the node stopped cleanly: %s", r.LogEndOffset, why)
	}
	return r
}

// CheckRecovered checks I16: the recovered log has exactly the batches that were on disk below the expected
// end. The first argument is the recovered partition, which may already hold newer batches. The flag "failed"
// means that the log directory went offline during recovery, in which case an unchanged log is accepted too.
func (r Recovered) CheckRecovered(after *Partition, failed bool) checker.Verdict {
	var v checker.Verdict
	if r.Corrupt != "" || (failed && same(flatten(r.before), flatten(after))) {
		return v
	}
	stored := flatten(after)
	for _, want := range r.kept {
		if len(after.Segments) > 0 && want.last < after.Segments[0].Base {
			continue
		}
		got, ok := find(stored, want.base)
		switch {
		case !ok:
			v.Failf(checker.RecoveryKeepsPrefix, after.Name, "batch %d-%d was valid on disk below the expected end offset %d, but is missing after recovery",
				want.base, want.last, r.LogEndOffset)
			return v
		case !bytes.Equal(got.raw, want.raw):
			v.Failf(checker.RecoveryKeepsPrefix, after.Name, "recovery changed batch %d-%d", want.base, want.last)
			return v
		}
	}
	if end := after.LogEndOffset(); end < r.LogEndOffset {
		v.Failf(checker.RecoveryKeepsPrefix, after.Name, "the log ends at %d after recovery, but its valid batches reached %d", end, r.LogEndOffset)
	}
	return v
}

type stored struct {
	base, last int64
	raw        []byte
}

func same(a, b []stored) bool {
	return slices.EqualFunc(a, b, func(x, y stored) bool { return bytes.Equal(x.raw, y.raw) })
}

func flatten(p *Partition) []stored {
	var out []stored
	for i := range p.Segments {
		for j := range p.Segments[i].Batches {
			b := &p.Segments[i].Batches[j]
			out = append(out, stored{b.Base, b.Last, b.Raw})
		}
	}
	return out
}

func find(list []stored, base int64) (stored, bool) {
	lo, hi := 0, len(list)
	for lo < hi {
		if m := (lo + hi) / 2; list[m].base < base {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if lo < len(list) && list[lo].base == base {
		return list[lo], true
	}
	return stored{}, false
}
