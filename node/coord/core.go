package coord

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/storage/record"
)

// core is the state machine of one shard, which is a coordinator's state for one partition of its internal
// topic. K is the type of the core's timer keys. No method waits: the shard's task (the host) does all I/O, as the
// returned effects direct. See doc.go for the overview.
type core[K comparable] interface {
	// Replay and ReplayMarker apply one record and one transaction marker from the log. The producer ID is -1 for
	// a record outside a transaction.
	Replay(offset, producer int64, key, value []byte) error
	ReplayMarker(producer int64, commit bool)
	// unserved counts the replayed records of unknown kinds.
	unserved() int64
	// unloaded is called when the shard ends. It releases the resources that the core shares with other shards.
	unloaded()
	// refresh applies the newest settings.
	refresh()

	loaded(now coreTime) effects[K]
	handle(now coreTime, k ticket, c command) effects[K]
	expired(now coreTime, key K) effects[K]
	// If a call returns effects with records, the host tries to append them. It then calls appended() on success,
	// or refused() if the log rejected them.
	appended(now coreTime, base int64) effects[K]
	refused(now coreTime, code int16) effects[K]

	// check returns an error if the core's invariants do not hold. The host calls it only in simulation, first after
	// loaded(). armed reports whether a timer runs, and unanswered counts the requests that have no reply yet.
	check(armed func(K) bool, unanswered int) error
}

// coreTime is the current time as it is passed to a core. Mono is monotonic time, less the periods in which the
// shard's task was stalled, so that a stall does not expire clients' sessions.
type coreTime struct {
	Mono   clock.Instant
	UnixMs int64
}

// command is an input of a core: a group.Command, a txn.Command or a []sharestate.Op, by the coordinator.
type command any

// ticket matches a reply to its request.
type ticket uint64

// effects lists what the host must do after a call to the core.
type effects[K comparable] struct {
	records []record.Record // appended as one batch
	inTxn   bool            // the batch belongs to the transaction of the request being handled
	timers  []timer[K]
	events  []event.Event
	// The host sends the replies and starts the actions only when everything appended so far is committed.
	replies []reply
	actions []action
	// pruneBelow, if positive, becomes the log start offset once everything appended so far is committed.
	pruneBelow int64
}

type timer[K comparable] struct {
	key K
	at  clock.Instant
}

type reply struct {
	ticket ticket
	msg    any
}

// action is work that may block, such as a request to another broker. It runs in a task of its own, which is
// stopped with the shard. If the action returns true, the host passes the returned command to the core.
type action func(t *task.T) (done command, ok bool)
