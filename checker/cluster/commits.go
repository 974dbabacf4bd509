package cluster

import "seedlog/checker"

// Commits records a high watermark when a replica sets it. epoch is the latest leader epoch of the replica's
// log. The value counts as reported, because a client could read it. After a permitted loss only the current
// leader counts, since other replicas may not know of the loss.
func (r *Replicas) Commits(node int32, name string, id ID, epoch int32, highWatermark int64) {
	p, m := r.parts[name], r.State.Find(id, index(name))
	if p == nil || m == nil || p.id != id {
		return
	}
	r.v.Count(checker.Commits, 1)
	switch current := m.Leader == node && m.LeaderEpoch == epoch; {
	case len(p.unjudged) > 0:
		r.v.Excuse(checker.Commits, checker.PendingChange)
	case current || p.cuts == 0 && !m.Strange():
		p.reported = max(p.reported, highWatermark)
	default:
		r.v.Excuse(checker.Commits, checker.ReplacedLeader)
	}
}
