package store

import (
	"bytes"

	"seedlog/checker"
)

// CompareBatches checks that stopped replicas have the same log end offset, and identical batches from their
// log start offsets on (I1). It also returns the offset after the last batch in which two replicas differ, or
// 0 if none differs.
func CompareBatches(replicas []Replica) (shared int64, v checker.Verdict) {
	for i := 1; i < len(replicas); i++ {
		a, b := replicas[0], replicas[i]
		from := sameFrom(flatten(a.Log), flatten(b.Log))
		if a.Log.LogEndOffset() != b.Log.LogEndOffset() || from > max(a.Start, b.Start) {
			v.Failf(checker.ReplicasMatch, a.Log.Name,
				"two replicas differ at the end of the run: their end offsets are %d and %d, and they match from offset %d on",
				a.Log.LogEndOffset(), b.Log.LogEndOffset(), from)
		}
		shared = max(shared, from)
	}
	return shared, v
}

// sameFrom compares two logs backwards from their ends until either runs out. It returns the offset after the
// last batch in which they differ, or 0.
func sameFrom(a, b []stored) int64 {
	for i, j := len(a)-1, len(b)-1; i >= 0 && j >= 0; i, j = i-1, j-1 {
		if !bytes.Equal(a[i].raw, b[j].raw) {
			return max(a[i].last, b[j].last) + 1
		}
	}
	return 0
}
