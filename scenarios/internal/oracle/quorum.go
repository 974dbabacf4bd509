package oracle

import (
	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/raft"
)

// VoterChanged is I35 for a change of the voters that a client was told is made.
func (g *Monitor) VoterChanged(id int32, directory [16]byte, votes bool) {
	g.Refresh()
	g.Quorum.Answered(cluster.Voter{ID: id, Directory: directory}, votes)
}

// voters is I35 for a change of the voters that a leader has just appended.
func (g *Monitor) voters(s *Node, n raft.Note) {
	g.Refresh()
	g.r.Count(checker.MetadataCommits, 1)
	g.Quorum.Changed(s.ID, n.Offset)
	if n.Kind == raft.VersionRaised {
		g.Quorum.Raised(s.ID, n.Offset)
	}
	g.hand()
}
