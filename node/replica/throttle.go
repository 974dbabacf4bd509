package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/metrics"
	"seedlog/node/partition"
)

// throttle is a partition.Throttle that is safe for concurrent use.
type throttle struct {
	mu   task.Mutex
	rate partition.Throttle
}

func (q *throttle) init(rt task.Runtime) { q.mu.Init(rt, "replica.throttle") }

func (q *throttle) add(bytes int64, now clock.Instant) {
	q.mu.Lock()
	q.rate.Add(bytes, now)
	q.mu.Unlock()
}

func (q *throttle) exceeded(limit int64, now clock.Instant) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rate.Exceeded(limit, now)
}

// Throttled reports whether a replication throttle forbids sending records to the follower now. ISR members
// are never throttled.
func (p *Partition) Throttled(t *task.T, follower int32) bool {
	if p.copyThrottled(t, &p.env.copiesSent, follower) {
		return true
	}
	if !p.Settings().LeaderThrottled.Has(p.key.Partition, p.env.self) {
		return false
	}
	return !p.InSync(follower) && p.env.sent.exceeded(p.env.config().LeaderThrottledRate, t.Now())
}

// KeepsUp reports whether commits wait for a follower that fetches from the given offset, because it is in the ISR or
// about to join. A throttle must then spare the follower.
func (p *Partition) KeepsUp(follower int32, offset int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader != nil && p.leader.KeepsUp(follower, offset, p.ownEnd(), p.clusterView())
}

// SentToFollower counts bytes sent to a follower against the leader throttle.
func (p *Partition) SentToFollower(t *task.T, bytes int64) {
	if bytes > 0 && p.Settings().LeaderThrottled.Has(p.key.Partition, p.env.self) {
		p.env.sent.add(bytes, t.Now())
	}
}

// SentToReplica counts bytes sent to a follower against the leader and reassignment throttles.
func (p *Partition) SentToReplica(t *task.T, follower int32, bytes int64) {
	p.SentToFollower(t, bytes)
	p.countCopied(t, &p.env.copiesSent, follower, bytes)
	if bytes > 0 && p.beingAdded(follower) {
		p.traffic.Add(metrics.ReassignmentBytesOut, bytes)
	}
}

// copyRate returns reassignment.throttled.rate and whether it applies to the given broker's replica. It
// applies to a replica that a reassignment is adding, until the replica joins the ISR.
func (p *Partition) copyRate(broker int32) (bytesPerSecond int64, limited bool) {
	rate := p.env.config().Rebalance.ThrottledRate
	return rate, rate != config.Unthrottled && p.beingAdded(broker)
}

// copyThrottled reports whether a reassignment must pause copying to the given broker's replica, because the
// bytes counted in meter exceed copyRate.
func (p *Partition) copyThrottled(t *task.T, meter *throttle, broker int32) bool {
	rate, limited := p.copyRate(broker)
	return limited && meter.exceeded(rate, t.Now())
}

func (p *Partition) countCopied(t *task.T, meter *throttle, broker int32, bytes int64) {
	if bytes == 0 {
		return
	}
	if _, limited := p.copyRate(broker); limited {
		meter.add(bytes, t.Now())
	}
}

// mayBeThrottled reports whether a throttle of the leader or of this broker applies to this follower while it is out of sync.
func (p *Partition) mayBeThrottled(leader int32) bool {
	settings := p.Settings()
	cfg := p.env.config()
	byLeader := settings.LeaderThrottled.Has(p.key.Partition, leader) // only the leader knows its rate
	byFollower := settings.FollowerThrottled.Has(p.key.Partition, p.env.self) && cfg.FollowerThrottledRate != config.Unthrottled
	_, asCopy := p.copyRate(p.env.self)
	return byLeader || byFollower || asCopy
}
