package raftmodel

import (
	"seedlog/node/raft"
)

type entry struct {
	epoch  int32
	id     int // unique, so entries with equal IDs are the same record
	voters []raft.Voter
}

type snapshot struct {
	id     raft.SnapshotID
	voters *raft.VoterSet // nil means the configured voters
}

// store is a simulated node's disk. It holds the log, snapshot and election state of the node's raft.Core.
type store struct {
	start   int64
	entries []entry
	synced  int // the number of leading entries that survive a crash
	snap    *snapshot
	state   raft.ElectionState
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

func (d *store) EpochEnd(epoch int32) (raft.EpochEnd, bool) {
	for i := len(d.entries) - 1; i >= 0; i-- {
		if d.entries[i].epoch <= epoch {
			return raft.EpochEnd{Epoch: d.entries[i].epoch, EndOffset: d.start + int64(i) + 1}, true
		}
	}
	if d.snap != nil && d.snap.id.EndOffset == d.start && d.snap.id.Epoch <= epoch {
		return raft.EpochEnd{Epoch: d.snap.id.Epoch, EndOffset: d.start}, true
	}
	return raft.EpochEnd{}, false
}

func (d *store) Snapshot() (raft.SnapshotID, bool) {
	if d.snap == nil {
		return raft.SnapshotID{}, false
	}
	return d.snap.id, true
}

func (d *store) end() int64 { return d.start + int64(len(d.entries)) }

func (d *store) has(offset int64, id int) bool {
	i := int(offset - d.start)
	return i < 0 || (i < d.synced && d.entries[i].id == id)
}
