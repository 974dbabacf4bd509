package oracle

import (
	"encoding/json"
	"strings"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/logfile"
	"seedlog/node/raft"
)

// granted is I9 for a vote that was given: by then a power loss does not take it.
func (g *Monitor) granted(s *Node, n raft.Note) {
	g.r.Count(checker.MetadataCommits, 1)
	for _, dir := range s.Recovery.LogDirs {
		b, ok := s.Disk.ReadDurable(dir + "/" + MetadataDir + "/quorum-state")
		if !ok {
			continue
		}
		var state struct {
			LeaderEpoch int32 `json:"leaderEpoch"`
			VotedID     int32 `json:"votedId"`
		}
		if err := json.Unmarshal(b, &state); err == nil && state.LeaderEpoch == n.Epoch && state.VotedID == n.Replica.ID {
			return
		}
	}
	g.r.Failf(checker.OneLeaderPerEpoch, s.Name, "voted for %d in epoch %d before the vote was durable", n.Replica.ID, n.Epoch)
}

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

// entersQuorum is I35 for a start: the first Fetch of a voter says that what it has is durable,
// and what a process before left in the page cache is not.
func (g *Monitor) entersQuorum(s *Node) {
	dir := s.Config.LogDirs[0] + "/" + MetadataDir
	for _, info := range s.Disk.List(dir) {
		path := dir + "/" + info.Name
		if !strings.HasSuffix(info.Name, ".log") || !s.Intact(checker.MetadataCommits, path) {
			continue
		}
		b, _ := s.Disk.ReadFile(path)
		all, _, _ := logfile.Scan(b)
		kept, _, _ := logfile.Scan(b[:min(int64(len(b)), s.Disk.DurableEnd(path))])
		if len(kept) < len(all) {
			g.verdict.Failf(checker.MetadataOnMajority, s.Where(path), "the node takes part in the quorum with %d batches, of which only %d are durable", len(all), len(kept))
			g.hand()
		}
	}
}
