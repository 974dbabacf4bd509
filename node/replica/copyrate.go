package replica

import (
	"seedlog/clock/task"
	"seedlog/node/config"
)

// copyRate returns reassignment.throttled.rate if that limits a broker's replica: a reassignment adds
// the replica, and it is not in sync yet.
func (p *Partition) copyRate(broker int32) (bytesPerSecond int64, limited bool) {
	rate := p.m.config().Rebalance.ThrottledRate
	return rate, rate != config.Unthrottled && p.beingAdded(broker)
}

// copyThrottled reports whether copying to a broker's replica must pause.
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

// SentToReplica counts what a follower is sent, for Kafka's throttle and for that of reassignments.
func (p *Partition) SentToReplica(t *task.T, follower int32, bytes int64) {
	p.SentToFollower(t, bytes)
	p.countCopied(t, &p.m.copiesSent, follower, bytes)
}
