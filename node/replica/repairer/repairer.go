// Package repairer repairs the damaged logs of a broker from their other replicas, one at a time. It
// decides when to try and whom to ask. Package storage finds the damage and writes the repair.
// The [Scrubber] rereads the logs, so that storage also finds damage that no client reads.
package repairer

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/partition"
	"seedlog/storage"
)

const (
	// The pause after a failed repair doubles from pauseMin to pauseMax.
	pauseMin = 100 * time.Millisecond
	pauseMax = task.Timeout(10 * time.Second)
	// warnInterval is the least time between two reports of a replica's failed repair.
	warnInterval = task.Timeout(10 * time.Minute)
)

// Replica is the interface through which the Repairer uses one of this broker's replicas.
type Replica interface {
	Log() *storage.Log
	// Registration returns the partition's leader, epochs and ISR from the newest metadata.
	Registration() partition.Registration
	// ExpiredBelow is the offset below which replicas may have removed expired tombstones and markers.
	ExpiredBelow() int64
	// DeletedBelow is the offset below which a DeleteRecords that the metadata records has deleted the log's records.
	DeletedBelow() int64
	// HandOver requests that leadership move to another replica, if this replica is the leader.
	HandOver(t *task.T)
	// DropDamaged truncates the log at the damaged range that contains offset, and reports whether it did. It does
	// nothing unless the replica is a follower in leaderEpoch.
	DropDamaged(t *task.T, leaderEpoch int32, offset int64) bool
	// Reload returns a log to service after its repair, if the damage had left the log unloaded.
	Reload(t *task.T) error
	// Repaired and Failed report the outcome of a repair attempt. warn is true if the failure should be logged as
	// a warning.
	Repaired()
	Failed(err error, warn bool)
}

// Remote is a connection to one broker at a time.
type Remote interface {
	Do(t *task.T, addr string, req kmsg.Request, until clock.Instant) (kmsg.Response, error)
	Close()
}

// Env is what a Repairer depends on.
type Env struct {
	Self        int32
	BrokerEpoch func() int64
	Replicas    iter.Seq[Replica]
	// Address returns the network address of another broker, and whether it is known.
	Address func(broker int32) (addr string, ok bool)
	// Dial returns a client for requests to other brokers. The field may be nil if this broker never connects to
	// others.
	Dial func() Remote
	// Store returns a replica's remote log as the repair source of last resort, or nil if the replica is not
	// tiered. The field itself may be nil.
	Store func(Replica) storage.Peer
}

// Repairer repairs a broker's damaged logs. All its work is done by the task that calls Run.
type Repairer struct {
	env    Env
	due    task.Signal
	remote Remote // the connection to other brokers during a repair attempt; nil between attempts
}

// schedule holds the retry times of one log's repair.
type schedule struct {
	pause        time.Duration
	at, warnFrom clock.Instant
	damage       []storage.Damage // the damage that the last attempt tried to repair
}

// New returns a Repairer that does nothing until Run.
func New(rt task.Runtime, env Env) *Repairer {
	r := &Repairer{env: env}
	r.due.Init(rt, "repairer.due")
	return r
}

// Wake makes Run check for damaged logs. It does not block.
func (r *Repairer) Wake() { r.due.Raise() }

// Run repairs damaged logs as they are found, until t's group stops.
func (r *Repairer) Run(t *task.T) {
	var retries map[*storage.Log]schedule
	for !t.Stopping() {
		seen, next := r.due.Generation(), t.Now().Add(time.Second) // also check every second, because a log that fails to load does not call Wake
		hosted := map[*storage.Log]schedule{}
		for p := range r.env.Replicas {
			s := retries[p.Log()]
			if p.Log().Integrity().NeedsRepair() && !t.Stopping() {
				if t.Now() >= s.at {
					r.attempt(t, p, &s)
				}
				next = min(next, s.at)
			}
			if s.at != 0 {
				hosted[p.Log()] = s
			}
		}
		retries = hosted
		r.due.Sleep(t, seen, next)
	}
}

// attempt tries one repair and schedules the next.
func (r *Repairer) attempt(t *task.T, p Replica, s *schedule) {
	began := t.Now()
	err := r.repair(t, p, s)
	if r.remote != nil {
		r.remote.Close()
		r.remote = nil
	}
	now := t.Now()
	if err == nil {
		*s = schedule{at: now.Add(pauseMin)}
		p.Repaired()
		return
	}
	s.pause = clock.Backoff{Min: pauseMin, Max: pauseMax.In(t.Runtime())}.Next(s.pause)
	s.at = now.Add(s.pause + now.Sub(began))
	if errors.Is(err, storage.ErrInterrupted) {
		return
	}
	alone := len(p.Registration().Replicas) < 2
	warn := (alone || s.pause == pauseMax.In(t.Runtime())) && now >= s.warnFrom
	if warn {
		s.warnFrom = now.Add(warnInterval.In(t.Runtime()))
	}
	if (errors.Is(err, storage.ErrNoCopy) || errors.Is(err, disk.ErrIO)) && !alone {
		err = fmt.Errorf("%w. Start all replicas. If another one is intact and in sync, stop this node and move %s out of the log directory. "+
			"Only if none is, give the offsets up with: seedlog log repair %[2]s", err, p.Log().Path())
	} else if errors.Is(err, storage.ErrNoCopy) {
		err = fmt.Errorf("%w; to give them up, stop the node and run: seedlog log repair %s", err, p.Log().Path())
	}
	p.Failed(err, warn)
}

func (r *Repairer) repair(t *task.T, p Replica, s *schedule) error {
	log := p.Log()
	if err := log.Integrity().Survey(t); err != nil {
		return err
	}
	if damage := log.Integrity().Damage(); !slices.Equal(damage, s.damage) {
		s.damage, s.pause = damage, 0 // reset the back-off: different damage can mean that the last attempt repaired a segment
	}
	if len(s.damage) > 0 {
		p.HandOver(t)
	}
	var peers []storage.Peer
	for _, id := range p.Registration().Replicas {
		if id != r.env.Self {
			peers = append(peers, r.peer(p, id))
		}
	}
	if r.env.Store != nil {
		if remote := r.env.Store(p); remote != nil {
			peers = append(peers, remote)
		}
	}
	err := log.Integrity().Repair(t, peers, p.ExpiredBelow())
	if errors.Is(err, storage.ErrNoCopy) && r.dropDiverged(t, p, peers) {
		err = nil
	}
	if err != nil || !log.Integrity().Unloaded() {
		return err
	}
	return p.Reload(t)
}
