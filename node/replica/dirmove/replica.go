package dirmove

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
)

// ErrNoReplica means that the broker does not host the partition.
var ErrNoReplica = errors.New("this broker has no replica of the partition")

// Stage is a milestone of a move.
type Stage uint8

// These are the stages of a move. Began or Resumed is reported first, before the move does any work.
const (
	Began Stage = iota
	Resumed
	Done
	Cancelled
)

// Host is implemented by the code that manages a replica. A move calls it to reach the controller, delete a
// future log and report progress.
type Host interface {
	// AssignDirectory queues a request that tells the controller which log directory to assign the replica to. It must
	// not block.
	AssignDirectory()
	// Swapped is called once the log is synced in its new directory.
	Swapped(from, to *storage.Dir)
	// Delete deletes a future log.
	Delete(t *task.T, future *storage.Log)

	// Report, Diverged and Failed emit events for the operator. offset is the log end offset, or that of the
	// future log for a resumed move.
	Report(stage Stage, to *storage.Dir, offset int64)
	Diverged(from, to int64, step partition.MoveStep)
	Failed(err error)
}

// Replica is the state of one replica's moves, of which at most one is under way.
type Replica struct {
	m    *Manager
	host Host
	log  *storage.Log

	// steps serializes the operations on the move. It is entered before any of the host's locks.
	steps task.Gate

	mu        *task.Mutex // shared with the host
	closed    bool
	move      *move // the move in progress, or nil
	announced bool  // the controller should assign the replica to the move's target directory
	confirmed bool  // the controller has accepted the assignment: the target if announced is set, else the current directory
}

// Init prepares r for use. mu is the lock that guards the Host's own state; sharing it ensures that no move
// can start once the Host is closed. Replica's methods lock mu themselves, except those whose names end in
// Locked.
func (r *Replica) Init(m *Manager, host Host, log *storage.Log, mu *task.Mutex) {
	r.m = m
	r.host = host
	r.log = log
	r.mu = mu
	r.steps.Init(m.rt, "dirmove.Replica.steps")
}

// MoveTo moves the replica to dir, and cancels any move to another directory.
func (r *Replica) MoveTo(t *task.T, dir Dir) error {
	r.steps.Enter(t)
	defer r.steps.Leave(t)
	if x := r.moving(); x != nil {
		if x.target == dir && !x.ending {
			return nil
		}
		x.nextTarget = nil
		if r.log.Dir() != dir.Dir {
			x.nextTarget = &dir
		}
		x.end(t)
		return nil
	}
	return r.begin(t, dir)
}

// begin begins a move. It fails while any directory is offline, because that directory may already hold a
// future log of the replica, and the move would create a second one. The caller holds r.steps.
func (r *Replica) begin(t *task.T, dir Dir) error {
	if r.isClosed() {
		return r.errClosed()
	}
	if r.log.Dir() == dir.Dir {
		return nil
	}
	if err := r.log.Err(); err != nil {
		return err
	}
	for _, d := range r.m.env.Dirs {
		if err := d.Dir.Err(); err != nil {
			return err
		}
	}
	future, err := dir.Dir.CreateFuture(t, r.log.Topic(), r.log.TopicID(), r.log.Partition(), r.log.Config())
	if err != nil {
		return err
	}
	r.host.Report(Began, dir.Dir, r.log.LogEndOffset())
	if !r.start(t, &move{r: r, target: dir, future: future}) {
		return r.errClosed()
	}
	return nil
}

// Resume continues a move from before the restart. If the metadata already assigns the replica to the future
// log's directory, Resume keeps that assignment instead of asking the controller to revert it.
func (r *Replica) Resume(t *task.T, future *storage.Log, state *meta.Partition) {
	future.SetConfig(r.log.Config())
	for _, d := range r.m.env.Dirs {
		if d.Dir == future.Dir() {
			x := &move{r: r, target: d, future: future, origin: partition.CopyOrigin{Resumed: true}}
			if is, _ := AssignedTo(state, r.m.env.Self, d.ID); is {
				x.state = partition.Resumed()
			}
			r.host.Report(Resumed, d.Dir, future.LogEndOffset())
			r.start(t, x)
		}
	}
}

// start starts a move. If the replica is closed, it deletes the future log and returns false.
func (r *Replica) start(t *task.T, x *move) bool {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		r.host.Delete(t, x.future)
		return false
	}
	r.move = x
	r.announced = x.state.Announced()
	r.confirmed = false
	r.mu.Unlock()
	r.m.add(x)
	return true
}

// CloseLocked rejects further moves. If a move is under way, CloseLocked returns a function that cancels the
// move and deletes the future log. Unless that function is called, the future log stays for the next startup.
func (r *Replica) CloseLocked() (cancel func(*task.T)) {
	r.closed = true
	if r.move == nil {
		return nil
	}
	return r.move.remove
}

// remove ends the move because its replica is being removed from this broker.
func (x *move) remove(t *task.T) {
	r := x.r
	r.steps.Enter(t)
	defer r.steps.Leave(t)
	if x.over {
		return
	}
	x.finish()
	r.host.Delete(t, x.future)
	r.host.Report(Cancelled, x.target.Dir, r.log.LogEndOffset())
}

func (r *Replica) isClosed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed
}

func (r *Replica) errClosed() error {
	return fmt.Errorf("%s-%d: %w", r.log.Topic(), r.log.Partition(), ErrNoReplica)
}

func (r *Replica) moving() *move {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.move
}

// MovingLocked reports whether a move is under way.
func (r *Replica) MovingLocked() bool { return r.move != nil }

// Future returns the future log, or nil if no move is under way.
func (r *Replica) Future() *storage.Log {
	if x := r.moving(); x != nil {
		return x.future
	}
	return nil
}

// AnnouncedLocked returns the move's target directory, once the move is announced to the controller.
func (r *Replica) AnnouncedLocked() (dir meta.UUID, ok bool) {
	if r.move == nil || !r.announced {
		return dir, false
	}
	return r.move.target.ID, true
}

// DirectoryAssigned records that the controller has assigned the replica to dir. It ignores the response to an earlier
// request if the move has been announced or cancelled since.
func (r *Replica) DirectoryAssigned(dir meta.UUID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.move != nil && r.announced == (dir == r.move.target.ID) {
		r.confirmed = true
	}
}

func (r *Replica) isConfirmed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.confirmed
}

// setAnnounced sets whether the controller should assign the replica to the move's target directory. A change
// clears r.confirmed.
func (r *Replica) setAnnounced(is bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.announced != is {
		r.announced = is
		r.confirmed = false
	}
}

// metadata returns the partition in the newest image, or nil.
func (r *Replica) metadata() *meta.Partition {
	return r.m.env.Image().Partition(r.log.TopicID(), r.log.Partition())
}

// expiredBelow returns the offset below which replicas may have removed expired tombstones and markers.
func (r *Replica) expiredBelow() int64 {
	if state := r.metadata(); state != nil {
		return state.Removals.ExpiredBelow
	}
	return 0
}

// AssignedTo reports whether p assigns broker's replica to dir. known is false if p records no directory for
// that replica.
func AssignedTo(p *meta.Partition, broker int32, dir meta.UUID) (is, known bool) {
	in, known := p.Dir(broker)
	return known && in == dir, known
}
