package oracle

import (
	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/raft"
)

// VoterChanged checks I35 for a voter change that was acknowledged to a client.
func (g *Monitor) VoterChanged(id int32, directory [16]byte, votes bool) {
	g.Refresh()
	g.Quorum.Answered(cluster.Voter{ID: id, Directory: directory}, votes)
}

// voters checks I35 for a change of the voters that a leader has just appended.
func (g *Monitor) voters(s *Node, n raft.Note) {
	g.Refresh()
	g.r.Count(checker.MetadataCommits, 1)
	g.Quorum.Changed(s.ID, n.Offset)
	if n.Kind == raft.VersionRaised {
		g.Quorum.Raised(s.ID, n.Offset)
	}
	g.flushVerdict()
}
