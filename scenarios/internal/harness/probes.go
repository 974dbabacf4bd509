package harness

import (
	"fmt"

	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/node/quorum"
	"seedlog/node/raft"
)

// marks makes one probe of what only several events of several nodes tell.
type marks struct {
	// led is who led a partition last, by topic and index.
	led map[string]int32
	// stood is the newest epoch of the quorum that somebody stood for, and nobody has won since.
	stood int32
	// moving is in which epoch of the quorum a reassignment began, by topic and index.
	moving map[string]int32
	// epoch is the newest of the quorum that somebody leads.
	epoch int32
}

func newMarks() *marks { return &marks{led: make(map[string]int32), moving: make(map[string]int32)} }

func (c *Cluster) mark(s *Server, e event.Event) {
	m, probe := c.marks, c.r.World.Probe
	switch e := e.(type) {
	case quorum.Noted:
		switch e.Note.Kind {
		case raft.BecameCandidate:
			if m.stood > 0 && e.Note.Epoch > m.stood {
				probe("election-within-election")
			}
			m.stood = max(m.stood, e.Note.Epoch)
		case raft.BecameLeader:
			m.epoch = max(m.epoch, e.Note.Epoch)
			if e.Note.Epoch >= m.stood {
				m.stood = 0
			}
		}
	case quorum.SnapshotInstalled:
		if e.Err == nil && c.r.Monitor.Quorum.Votes(s.ID) {
			probe("snapshot-installed-on-voter")
		}
	case controller.LeaderChanged:
		at := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
		probe("leader-" + e.How)
		if e.Previous >= 0 {
			m.led[at] = e.Previous
		}
		if last, ok := m.led[at]; e.Leader >= 0 {
			if ok && last == e.Leader {
				probe("leader-re-elected")
			}
			m.led[at] = e.Leader
		}
	case controller.Reassignment:
		at := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
		began, ok := m.moving[at]
		switch e.What {
		case controller.ReassignmentBegun:
			m.moving[at] = m.epoch
			return
		case controller.ReassignmentCancelled:
			if ok && m.epoch > began {
				probe("reassignment-cancelled-after-failover")
			}
			delete(m.moving, at)
		case controller.ReassignmentCompleted:
			delete(m.moving, at)
		}
	}
}

// PartitionOf returns the name of the partition that an event is about, or "".
func PartitionOf(e event.Event) string {
	var fields event.Fields
	e.Fields(&fields)
	topic := ""
	for _, f := range fields.List {
		switch f.Key {
		case "topic":
			topic = f.Text
		case "partition":
			return fmt.Sprintf("%s-%d", topic, f.Num)
		}
	}
	return ""
}
