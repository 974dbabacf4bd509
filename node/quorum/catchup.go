package quorum

import (
	"errors"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/raft"
	"seedlog/storage/checkpoint"
)

// catchingUpFile is an empty file beside the log, which keeps raft.Config.CatchingUp across restarts.
const catchingUpFile = "catching-up"

// beginCatchUp reports whether a controller may have lost records or votes since it last caught up with a leader.
// It stores that before the node fetches anything, because a partly fetched log looks like an intact one.
func beginCatchUp(t *task.T, d disk.Disk, y *history, cfg *raft.Config) (bool, error) {
	if n := len(cfg.Voters); !cfg.CanVote || n > 0 && soleVoter(cfg.Voters[n-1].Voters, cfg.Self.ID) {
		return false, nil
	}
	if marked, err := isCatchingUp(t, d, y.path); marked || err != nil {
		return marked, err
	}
	end, epoch := cfg.Log.End()
	lostVotes := end > cfg.Log.Start() && cfg.State.Epoch < epoch
	if end == 0 && cfg.State.Epoch == 0 || lostVotes || y.lacking() {
		return true, checkpoint.Replace(t, d, y.path+"/"+catchingUpFile, nil)
	}
	return false, nil
}

func isCatchingUp(t *task.T, d disk.Disk, logPath string) (bool, error) {
	_, err := d.Stat(t, logPath+"/"+catchingUpFile)
	if errors.Is(err, disk.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func endCatchUp(t *task.T, d disk.Disk, logPath string) error {
	return checkpoint.Remove(t, d, logPath+"/"+catchingUpFile)
}

func soleVoter(voters []raft.Voter, nodeID int32) bool {
	return len(voters) == 1 && voters[0].Key.ID == nodeID
}

// standing is why a node may be unable to take full part in an election.
type standing int64

const (
	intact standing = iota
	catchingUp
	lacksCommitted
)

func standingOf(c *raft.Core, now clock.Instant) standing {
	switch {
	case c.LacksCommitted(now):
		return lacksCommitted
	case c.CatchingUp() && c.Epoch() > 0:
		return catchingUp
	}
	return intact
}

func (s standing) explain() string {
	const remedy = `: start all other voters, or run "seedlog quorum recover" if their metadata is lost`
	switch s {
	case lacksCommitted:
		return "this node's metadata log lacks committed records" + remedy
	case catchingUp:
		return "this node's metadata log is new, so its vote does not replace that of a missing voter" + remedy
	}
	return ""
}
