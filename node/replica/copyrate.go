package replica

import (
	"seedlog/clock/task"
	"seedlog/node/config"
)

// copyRate returns reassignment.throttled.rate and whether it applies to a broker's replica. It applies while
// a reassignment adds the replica, until that joins the ISR.
func (p *Partition) copyRate(broker int32) (bytesPerSecond int64, limited bool) {
	rate := p.env.config().Rebalance.ThrottledRate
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

// SentToReplica counts bytes sent to a follower against the leader and reassignment throttles.
func (p *Partition) SentToReplica(t *task.T, follower int32, bytes int64) {
	p.SentToFollower(t, bytes)
	p.countCopied(t, &p.env.copiesSent, follower, bytes)
}
