package cluster

import "seedlog/checker"

// Commits records that the given node's replica of the named partition has set its high watermark. The epoch
// is the latest leader epoch in that replica's log.
//
// A client could now read up to highWatermark, so the checker treats the value as if a client had seen it (see
// [Replicas.Told]). Once the partition may have lost records, only the current leader's value is used, because
// other replicas may not know of the loss.
func (r *Replicas) Commits(node int32, name string, id ID, epoch int32, highWatermark int64) {
	p := r.parts[name]
	m := r.State.Find(id, index(name))
	if p == nil || m == nil || p.id != id {
		return
	}
	r.v.Count(checker.Commits, 1)
	switch current := m.Leader == node && m.LeaderEpoch == epoch; {
	case len(p.unjudged) > 0:
		r.v.Excuse(checker.Commits, checker.PendingChange)
	case current || (p.lossCount == 0 && !m.Strange()):
		p.reported = max(p.reported, highWatermark)
	default:
		r.v.Excuse(checker.Commits, checker.ReplacedLeader)
	}
}
