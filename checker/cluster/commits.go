package cluster

import "seedlog/checker"

// Commits takes a high watermark at the moment that a replica sets it. epoch is the latest leader
// epoch of the replica's log. The value counts as told, because a client could read it.
// After a permitted loss only the current leader counts: the others
// may not have heard of it.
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
		p.told = max(p.told, highWatermark)
	default:
		r.v.Excuse(checker.Commits, checker.ReplacedLeader)
	}
}
