package dirmove

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/storage"
)

const (
	// announceAgain is how long a move waits for the controller before it is told again.
	announceAgain = 2 * time.Second
	// throttlePause is how long a throttled move waits before it looks at the rate again.
	throttlePause = 100 * time.Millisecond
)

// move is one replica's way to another directory. All but r, target and future is guarded by
// Replica.steps.
type move struct {
	r      *Replica
	target Dir
	future *storage.Log

	state    partition.Move
	ending   bool // the replica stays: the copy goes once the controller knows
	exposed  bool // the controller may have heard that it is in the other directory
	then     *Dir // where it moves after that, or nil
	over     bool
	notUntil clock.Instant // nothing is done
	tellAt   clock.Instant // the controller is told again
	buf      []byte
}

// step does what is next, and returns when there is more to do.
func (x *move) step(t *task.T) (next clock.Instant, over bool) {
	x.r.steps.Enter(t)
	defer x.r.steps.Leave(t)
	switch now := t.Now(); {
	case x.over:
		return clock.Never, true
	case x.r.log.Err() != nil || x.future.Err() != nil:
		x.stall()
		return clock.Never, false
	case x.ending:
		x.end(t)
		return x.tellAt, x.over
	case x.notUntil > now:
		return x.notUntil, false
	}
	next, err := x.advance(t)
	if err != nil && !t.Stopping() {
		x.r.host.Failed(err)
		x.notUntil = t.Now().Add(time.Duration(x.r.m.env.Config().ReplicaFetchBackoffMs) * time.Millisecond)
		next = x.notUntil
	}
	return next, x.over
}

// advance takes the step that the core decides on, and returns when there is more to do.
func (x *move) advance(t *task.T) (next clock.Instant, err error) {
	m, f := x.r.m, x.future
	look, copied := x.look(t)
	d := x.state.Next(original(look), copied, copyEpochs{f}, x.assigned())
	switch d.Step {
	case partition.MoveCopy:
		if m.env.Throttled(t.Now()) {
			x.notUntil = t.Now().Add(throttlePause)
			return x.notUntil, nil
		}
		if err := x.admit(t, look); err != nil {
			return 0, err
		}
		return 0, x.copy(t, look)
	case partition.MoveAnnounce, partition.MoveAwait:
		x.announce(t)
		return x.tellAt, nil
	case partition.MoveSwap:
		return 0, x.swap(t)
	}
	return 0, x.correct(t, look, d)
}

// assigned reports whether the controller has the replica in the new directory, as far as it
// knows directories: it said so, and the metadata does.
func (x *move) assigned() bool {
	state := x.r.metadata()
	if state == nil || !slices.Contains(state.Replicas, x.r.m.env.Self) {
		return false
	}
	is, known := AssignedTo(state, x.r.m.env.Self, x.target.ID)
	return !known || is && x.r.isTold()
}

// announce has the controller told where the replica is about to be.
func (x *move) announce(t *task.T) {
	x.r.setAnnounced(true)
	x.tell(t)
}

// tell has the controller told where the replica is to be, unless that was just done.
func (x *move) tell(t *task.T) {
	if now := t.Now(); now >= x.tellAt {
		x.tellAt = now.Add(announceAgain)
		x.r.host.TellPlace()
	}
}

// swap lets the copy take the log's place. Most of it is synced before appends have to wait.
func (x *move) swap(t *task.T) error {
	if err := x.future.Flush(t); err != nil {
		return err
	}
	from := x.r.log.Dir()
	done, err := x.r.log.Exchange(t, x.future, x.complete)
	if err != nil || !done {
		return err
	}
	x.finish()
	x.r.host.Swapped(from, x.target.Dir)
	x.r.host.Report(Done, x.target.Dir, x.r.log.LogEndOffset())
	x.r.host.TellPlace()
	return nil
}

// finish ends the move in memory.
func (x *move) finish() {
	x.over = true
	x.r.mu.Lock()
	if x.r.move == x {
		x.r.move, x.r.announced = nil, false
	}
	x.r.mu.Unlock()
}

// stall leaves the copy for the next start: the log or the copy is offline. The replica is
// where it was, and so the controller has to know.
func (x *move) stall() {
	if x.state.Abandon() {
		x.r.setAnnounced(false)
		x.r.host.TellPlace()
	}
}

// end ends the move where it began. A copy that the controller was told of stays until it knows
// better: if the broker started without the log's directory, and there were no copy, nothing would
// tell that the replica was never in the other one.
func (x *move) end(t *task.T) {
	if !x.ending {
		x.ending, x.exposed, x.tellAt = true, x.state.Abandon(), 0
		x.r.setAnnounced(false)
	}
	if x.exposed && !(x.unassigned() && x.r.isTold()) {
		x.tell(t)
		return
	}
	x.finish()
	x.r.host.Delete(t, x.future)
	x.r.host.Report(Cancelled, x.target.Dir, x.r.log.LogEndOffset())
	if x.then != nil {
		if err := x.r.begin(t, *x.then); err != nil {
			x.r.host.Failed(err)
		}
	}
}

// unassigned reports that the metadata does not have the replica in the copy's directory.
func (x *move) unassigned() bool {
	state := x.r.metadata()
	if state == nil {
		return true
	}
	is, _ := AssignedTo(state, x.r.m.env.Self, x.target.ID)
	return !is
}
