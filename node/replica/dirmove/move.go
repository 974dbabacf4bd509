package dirmove

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/storage"
	"seedlog/storage/producer"
)

const (
	// announceAgain is how long a move waits for the controller to confirm the replica's directory assignment
	// (AssignReplicasToDirs) before it sends the assignment again.
	announceAgain = 2 * time.Second
	// throttlePause is how long a throttled move waits before it checks the rate again.
	throttlePause = 100 * time.Millisecond
)

// move is the move of one replica to another directory. Replica.steps guards all fields except r, target and
// future.
type move struct {
	r      *Replica
	target Dir
	future *storage.Log

	state        partition.Move
	ending       bool // the move is cancelled, but its future log is not deleted yet; see move.end
	exposed      bool // the controller may have assigned the replica to target
	nextTarget   *Dir // the target of a move to begin after the cancellation, or nil
	over         bool
	pausedUntil  clock.Instant // the move takes no step before this time
	resendAt     clock.Instant // when to resend the assignment
	buf          []byte
	listSchedule producer.CensusSchedule
	origin       partition.CopyOrigin
}

// step takes the move's next step, and returns the time at which another is due.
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
		return x.resendAt, x.over
	case x.pausedUntil > now:
		return x.pausedUntil, false
	}
	next, err := x.advance(t)
	if err != nil && !t.Stopping() {
		x.r.host.Failed(err)
		x.pausedUntil = t.Now().Add(time.Duration(x.r.m.env.Config().ReplicaFetchBackoffMs) * time.Millisecond)
		next = x.pausedUntil
	}
	return next, x.over
}

// advance takes the step that partition.Move chooses, and returns the time at which another is due.
func (x *move) advance(t *task.T) (next clock.Instant, err error) {
	m := x.r.m
	f := x.future
	source, copied := x.positions(t)
	d := x.state.Next(original(source), copied, copyEpochs{f}, x.assigned())
	switch d.Step {
	case partition.MoveCopy:
		if m.env.Throttled(t.Now()) {
			x.pausedUntil = t.Now().Add(throttlePause)
			return x.pausedUntil, nil
		}
		if err := x.admit(t, source); err != nil {
			return 0, err
		}
		return 0, x.copy(t, source)
	case partition.MoveAnnounce, partition.MoveAwait:
		x.announce(t)
		return x.resendAt, nil
	case partition.MoveSwap:
		return 0, x.swap(t)
	}
	return 0, x.correct(t, source, d)
}

// assigned reports whether both the controller's response and the metadata assign the replica to the target
// directory. It is also true if the metadata does not track directories.
func (x *move) assigned() bool {
	state := x.r.metadata()
	if state == nil || !slices.Contains(state.Replicas, x.r.m.env.Self) {
		return false
	}
	is, known := AssignedTo(state, x.r.m.env.Self, x.target.ID)
	return !known || (is && x.r.isConfirmed())
}

// announce asks the controller to assign the replica to the target directory.
func (x *move) announce(t *task.T) {
	x.r.setAnnounced(true)
	x.sendAssignment(t)
}

// sendAssignment sends the replica's directory to the controller, at most once per announceAgain.
func (x *move) sendAssignment(t *task.T) {
	if now := t.Now(); now >= x.resendAt {
		x.resendAt = now.Add(announceAgain)
		x.r.host.AssignDirectory()
	}
}

// swap replaces the log with the future log. It syncs most of the data before it blocks appends.
func (x *move) swap(t *task.T) error {
	if err := x.future.Syncer().Flush(t); err != nil {
		return err
	}
	from := x.r.log.Dir()
	done, err := x.r.log.Mover().Exchange(t, x.future, x.complete)
	if err != nil || !done {
		return err
	}
	x.finish()
	x.r.host.Swapped(from, x.target.Dir)
	x.r.host.Report(Done, x.target.Dir, x.r.log.LogEndOffset())
	x.r.host.AssignDirectory()
	return nil
}

// finish marks the move as over and detaches it from its Replica. It changes nothing on disk.
func (x *move) finish() {
	x.over = true
	x.r.mu.Lock()
	if x.r.move == x {
		x.r.move = nil
		x.r.announced = false
	}
	x.r.mu.Unlock()
}

// stall suspends the move until the next startup, because the source log or the future log is offline. The
// replica stays in the source directory. If the controller was told of the target directory, stall asks it to
// assign the replica back.
func (x *move) stall() {
	if x.state.Abandon() {
		x.r.setAnnounced(false)
		x.r.host.AssignDirectory()
	}
}

// end cancels the move. If the controller was told of the target directory, the future log is kept until the
// controller has assigned the replica back to the source. Should the broker restart without the source
// directory before then, the future log is its only evidence that the move never completed.
func (x *move) end(t *task.T) {
	if !x.ending {
		x.ending = true
		x.exposed = x.state.Abandon()
		x.resendAt = 0
		x.r.setAnnounced(false)
	}
	if x.exposed && !(x.unassigned() && x.r.isConfirmed()) {
		x.sendAssignment(t)
		return
	}
	x.finish()
	x.r.host.Delete(t, x.future)
	x.r.host.Report(Cancelled, x.target.Dir, x.r.log.LogEndOffset())
	if x.nextTarget != nil {
		if err := x.r.begin(t, *x.nextTarget); err != nil {
			x.r.host.Failed(err)
		}
	}
}

// unassigned reports whether the metadata does not assign the replica to the target directory.
func (x *move) unassigned() bool {
	state := x.r.metadata()
	if state == nil {
		return true
	}
	is, _ := AssignedTo(state, x.r.m.env.Self, x.target.ID)
	return !is
}
