package raft

type entry struct {
	epoch  int32
	voters []Voter
}

type snapshot struct {
	id SnapshotID
}

// store is a node's disk, held in memory. It implements Log.
type store struct {
	start   int64
	entries []entry
	snap    *snapshot
	state   ElectionState
}

func (d *store) Start() int64 { return d.start }

func (d *store) End() (int64, int32) {
	if n := len(d.entries); n > 0 {
		return d.start + int64(n), d.entries[n-1].epoch
	}
	if d.snap != nil {
		return d.start, d.snap.id.Epoch
	}
	return 0, 0
}

func (d *store) EpochEnd(epoch int32) (EpochEnd, bool) {
	for i := len(d.entries) - 1; i >= 0; i-- {
		if d.entries[i].epoch <= epoch {
			return EpochEnd{d.entries[i].epoch, d.start + int64(i) + 1}, true
		}
	}
	if d.snap != nil && d.snap.id.EndOffset == d.start && d.snap.id.Epoch <= epoch {
		return EpochEnd{d.snap.id.Epoch, d.start}, true
	}
	return EpochEnd{}, false
}

func (d *store) Snapshot() (SnapshotID, bool) {
	if d.snap == nil {
		return SnapshotID{}, false
	}
	return d.snap.id, true
}

func (d *store) end() int64 { return d.start + int64(len(d.entries)) }

func keysOf(voters []Voter) (out []ReplicaKey) {
	for _, v := range voters {
		out = append(out, v.Key)
	}
	return out
}

// ids returns the voters' node IDs, for printing.
func ids(voters []Voter) []int32 {
	var out []int32
	for _, v := range voters {
		out = append(out, v.Key.ID)
	}
	return out
}
