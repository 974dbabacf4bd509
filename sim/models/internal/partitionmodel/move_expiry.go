package partitionmodel

import (
	"maps"
	"slices"

	"seedlog/node/partition"
	"seedlog/sim/model"
)

// keyedRecord is a record of a compacted log.
type keyedRecord struct {
	offset    int64
	key       int
	tombstone bool
}

// liveKeys returns the offset of each key's value, as a consumer of the whole log sees them.
func liveKeys(log []keyedRecord) map[int]int64 {
	live := map[int]int64{}
	for _, r := range log {
		live[r.key] = r.offset
		if r.tombstone {
			delete(live, r.key)
		}
	}
	return live
}

// expiringMove is the move of a compacted log that loses tombstones meanwhile.
type expiringMove struct {
	log, copied            []keyedRecord
	end, copyEnd           int64
	rewrites, expiredBelow int64
	origin                 partition.CopyOrigin
}

// expire removes the tombstones and the replaced values below an offset.
func (m *expiringMove) expire(below int64) {
	live := liveKeys(m.log)
	m.log = slices.DeleteFunc(m.log, func(r keyedRecord) bool {
		offset, ok := live[r.key]
		return r.offset < below && (!ok || offset != r.offset)
	})
	m.expiredBelow = max(m.expiredBelow, below)
}

func (m *expiringMove) restart() {
	m.rewrites = 0
	m.origin = partition.CopyOrigin{Resumed: true}
}

// step copies one offset, and reports whether the copy is complete.
func (m *expiringMove) step() bool {
	if m.origin.Outdated(m.copyEnd, m.rewrites, m.expiredBelow) {
		m.copied, m.copyEnd = nil, 0
		m.origin = partition.CopyOrigin{Rewrites: m.rewrites}
	}
	if i := slices.IndexFunc(m.log, func(r keyedRecord) bool { return r.offset == m.copyEnd }); i >= 0 {
		m.copied = append(m.copied, m.log[i])
	}
	m.copyEnd = min(m.copyEnd+1, m.end)
	return m.copyEnd == m.end
}

// checkExpiry checks that a copy brings no deleted key back, and that it ends once the log stops changing.
func checkExpiry(t *model.T) {
	m := &expiringMove{end: 8}
	for offset := range m.end {
		m.log = append(m.log, keyedRecord{offset, model.Range(t, "key", 0, 2), t.OneIn(2, "tombstone")})
	}
	for range 10 {
		switch model.Pick(t, "event", []string{"step", "step", "step", "repair", "crash", "offline"}) {
		case "step":
			m.step()
		case "repair":
			m.expire(model.Range(t, "below", 0, m.end))
			m.rewrites++
		case "crash":
			m.restart()
		case "offline": // the log is compacted in a process that does not see the copy's directory
			m.expire(model.Range(t, "below", 0, m.end))
			m.restart()
		}
	}

	for steps := int64(0); !m.step(); steps++ {
		if steps > m.end {
			t.Fatalf("the copy does not end: %+v", *m)
		}
	}
	if !maps.Equal(liveKeys(m.copied), liveKeys(m.log)) {
		t.Fatalf("the copy has the keys %v, and the log %v", liveKeys(m.copied), liveKeys(m.log))
	}
}
