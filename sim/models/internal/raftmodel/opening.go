package raftmodel

import (
	"maps"
	"slices"

	"seedlog/clock"
	"seedlog/node/raft"
)

// opening checks that a node does not depose a leader before its first election timeout.
type opening struct {
	until  clock.Instant
	epochs []int32 // those that had begun when the node started
}

func newOpening(m *cluster) opening {
	return opening{m.now.Add(raft.Config{}.WithDefaults().ElectionTimeout), slices.Collect(maps.Keys(m.oracle.leaders))} //order: only searched
}

func (o *opening) check(n *node, note raft.Note) {
	if note.Kind == raft.BecameFollower { // a follower may learn that its leader is gone
		o.epochs = nil
	}
	if note.Kind != raft.BecameCandidate || n.m.now >= o.until {
		return
	}
	for _, other := range n.m.nodes {
		if other.core != nil && other.core.Role() == raft.Leader && isIn(n.storedVoters(), other.key) && slices.Contains(o.epochs, other.core.Epoch()) {
			n.m.t.Fatalf("node %d has just started, and stands for election while node %d leads", n.key.ID, other.key.ID)
		}
	}
}
