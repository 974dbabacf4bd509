package oracle

import (
	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/raft"
)

// VoterChanged checks that a voter change that was acknowledged to a client is committed (I35 in
// docs/internals/invariants.md). The last argument is true if the voter was added, and false if it was removed.
func (g *Monitor) VoterChanged(id int32, directory [16]byte, votes bool) {
	g.Refresh()
	g.Quorum.Answered(cluster.Voter{ID: id, Directory: directory}, votes)
}

// voters checks that a change of the voters, which the leader s has just appended, obeys the rules of I35 in
// docs/internals/invariants.md.
func (g *Monitor) voters(s *Node, n raft.Note) {
	g.Refresh()
	g.r.Count(checker.MetadataCommits, 1)
	g.Quorum.Changed(s.ID, n.Offset)
	if n.Kind == raft.VersionRaised {
		g.Quorum.Raised(s.ID, n.Offset)
	}
	g.flushVerdict()
}
