package node

import (
	"time"

	"seedlog/clock/task"
)

const (
	// redirectMax is how long a broker waits for its clients at most, once its leaderships have moved.
	redirectMax = task.Timeout(5 * time.Second)
	// departureMax shortens that wait after a slow hand-over. Docker kills a container 10 s after asking it to stop, and
	// the logs must be synced by then.
	departureMax = task.Timeout(8 * time.Second)
	dockerGrace  = task.Timeout(10 * time.Second)
	// redirectPoll is how often the broker checks its clients meanwhile.
	redirectPoll = 50 * time.Millisecond
)

// depart is the part of a clean stop in which the broker still serves, so that the stop costs its clients nothing. The
// broker moves its leaderships to other brokers, and then sends its clients after them.
func (b *brokerRole) depart(t *task.T) {
	latest := t.Deadline(departureMax)
	killedAt := t.Deadline(dockerGrace)
	moved := false
	b.backup.leave(t, func() {
		if !b.env.cfg.ControlledShutdown || b.env.state.last.IsSet() {
			return
		}
		b.clients.BeginStop()

		// A successor must have the acknowledged records before it is elected. If it stops first, the broker waits for another.
		for draining := true; draining && b.replicas.PrepareStop(t, b.lifecycle.mayHaveController); {
			moved = b.lifecycle.controlledShutdown(t)
			draining = !moved && b.replicas.HandOverReport().Draining
		}
		if !moved {
			b.lifecycle.leave()
		}
	})
	if !moved || b.env.StopsPromptly {
		return
	}

	// A broker that has waited for its followers beyond killedAt has been given more time, so its clients get theirs.
	until := t.Deadline(redirectMax)
	if t.Now() < killedAt {
		until = min(until, latest)
	}
	for t.Now() < until && b.clients.Expected(t.Now()) && b.othersServe() {
		if !t.Sleep(min(until, t.Now().Add(redirectPoll))) {
			return
		}
	}
}

// othersServe reports whether clients have another broker to go to.
func (b *brokerRole) othersServe() bool {
	if b.env.state.last.IsSet() {
		return false
	}
	for other := range b.env.image.Load().Brokers() {
		if other.ID != b.env.cfg.NodeID && other.Active() {
			return true
		}
	}
	return false
}
