package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/event"
)

// Version2 is the level of transaction.version that gives each transaction its own producer epoch.
const Version2 = 2

// Config holds the settings of a [Shard].
type Config struct {
	// Version is the finalized transaction.version.
	Version int16
	// IDExpirationMs is how long a transactional id without an open transaction is kept after its last change.
	IDExpirationMs int64
	// PrepareWaitMs is how long a command waits for the markers of the previous transaction.
	PrepareWaitMs int64
	// MarkersDueMs is how long after its decision a transaction's markers are expected at the latest. Until then, a
	// command waits for them even beyond PrepareWaitMs.
	MarkersDueMs int64
	// WritesMissingMarkers is set if the caller carries out Effects.Inspect and Effects.Missing.
	WritesMissingMarkers bool
}

// Now is the current time, as passed to a Shard. The Shard uses Mono for deadlines, and UnixMs for the
// timestamps in its records.
type Now struct {
	Mono   clock.Instant
	UnixMs int64
}

// Ticket matches a reply to its request.
type Ticket uint64

// NoProducerID stands for a missing producer id.
const NoProducerID = -1

// Producer is a producer id with its epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// Partition names a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

// Command is an input to [Shard.Handle]. The Shard may retain a command until it has sent the reply.
type Command interface{ apply(s *Shard, k Ticket) }

// Init is the command for an InitProducerId request. The reply is a [Result].
type Init struct {
	ID        string
	TimeoutMs int32
	// Expected is the current id and epoch of a producer that asks for an epoch bump (KIP-360). For a new producer
	// instance, its ID is NoProducerID.
	Expected Producer
	// UnusedID is a newly allocated producer id that the Shard may assign, or NoProducerID. If the Shard needs one
	// and has none, it replies with Result.NeedsID.
	UnusedID int64
}

// Add adds partitions to a transaction, and opens it if necessary. The reply is a [Result].
type Add struct {
	ID         string
	Producer   Producer
	Partitions []Partition
	// If VerifyOnly is set, no partition is added. Result.Missing lists those that are not in the transaction.
	VerifyOnly bool
	// V2 is set if the request uses version 2 of the transaction protocol (KIP-890).
	V2 bool
}

// End is the command for an EndTxn request. The reply is a [Result].
type End struct {
	ID       string
	Producer Producer
	Commit   bool
	// V2 is set if the request uses version 2 of the transaction protocol (KIP-890).
	V2 bool
	// UnusedID is a newly allocated producer id that the Shard may assign, or NoProducerID. If the Shard needs one
	// and has none, it replies with Result.NeedsID.
	UnusedID int64
}

// MarkersWritten reports that every partition has committed the [Markers] of a transactional id. It has no
// reply.
type MarkersWritten struct{ ID string }

// Describe requests the state of one transactional id. The reply is a
// kmsg.DescribeTransactionsResponseTransactionState.
type Describe struct{ ID string }

// List requests the transactional ids that match all of its filters. A nil filter matches every id. The reply
// is a []kmsg.ListTransactionsResponseTransactionState.
type List struct {
	States      map[kmsg.TransactionState]bool
	ProducerIDs map[int64]bool
	// LongerThanMs selects transactions that began more than this many milliseconds ago. A negative value selects
	// all.
	LongerThanMs int64
}

// Expired reports that the [Timer] of a transactional id is due. It has no reply.
type Expired struct{ ID string }

// Result is the reply to Init, Add and End.
type Result struct {
	// Code is a Kafka error code.
	Code int16
	// Producer is the producer id and epoch that the client must use from now on. It is set in replies to Init and
	// End.
	Producer Producer
	// NeedsID means that the command requires a new producer id. The caller must allocate one, and repeat the
	// command with that id in its UnusedID field.
	NeedsID bool
	// Missing is set by an Add with VerifyOnly. It holds the requested partitions that are not in the transaction.
	Missing map[Partition]bool
	// Repeated is set if a request of transaction protocol 1 succeeds without a write, because it looks like a retry.
	// All transactions of that protocol can have one producer epoch, so a coordinator with stale state would take a
	// request of a later transaction for a retry.
	Repeated bool
}

// CodeOf returns the error code for partition p in the result of an [Add] command.
func (r Result) CodeOf(p Partition) int16 {
	if r.Missing[p] {
		return kerr.TransactionAbortable.Code
	}
	return r.Code
}

// Failed returns the result for an error code.
func Failed(code int16) Result { return Result{Code: code, Producer: Producer{NoProducerID, -1}} }

// Markers describes the commit or abort markers to write to each partition of a transaction.
type Markers struct {
	ID         string
	Producer   Producer
	Commit     bool
	Version    int16 // the version of the transaction protocol that ended the transaction
	Partitions []Partition
}

// Record is a record of __transaction_state. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Reply is the result of the command with the given ticket.
type Reply struct {
	Ticket Ticket
	Msg    any
}

// Timer sets or moves the single timer of a transactional id. A deadline of clock.Never cancels it.
type Timer struct {
	ID string
	At clock.Instant
}

// Effects is what a Shard's caller must do after each step.
type Effects struct {
	// Record, if not nil, must be appended to the log. The next call must be Shard.Appended or Shard.Refused.
	Record *Record
	// Replies and Markers are sent once everything appended so far is committed.
	Replies []Reply
	Markers []Markers
	Timers  []Timer
	Events  []event.Event
	// Inspect and Missing also wait for that commit. Missing holds markers of transactions that other software
	// has completed. The caller writes them, and then sends [MissingWritten].
	Inspect []Inspection
	Missing []Markers
}

// Barrier checks that this coordinator has not been replaced, by committing a record that has no effect: a
// tombstone for the empty transactional id, which no producer can have. The reply is a [Result].
type Barrier struct{}

func (Barrier) apply(s *Shard, k Ticket) {
	s.propose("", nil, func(*entry) { s.reply(k, Result{}) }, func(code int16) { s.reply(k, Failed(code)) })
}

// Final reports whether the result is an error that is fatal to the producer or its transaction.
func (r Result) Final() bool {
	return len(r.Missing) > 0 || r.Code == kerr.ProducerFenced.Code || r.Code == kerr.InvalidTxnState.Code || r.Code == kerr.InvalidProducerIDMapping.Code
}

func (c Add) apply(s *Shard, k Ticket) {
	e := s.ids[c.ID]

	// A partition may still lack the marker of the producer's previous transaction, even if Kafka has recorded that
	// transaction as complete. The earlier records would then share the outcome of the new transaction.
	if e != nil && (e.prepared() || s.takeover.blocks(c)) {
		s.awaitMarkers(e, k, c)
		return
	}
	if code := e.checkProducer(c.Producer); code != 0 {
		s.reply(k, Failed(code))
		return
	}
	missing := slices.DeleteFunc(slices.Clone(c.Partitions), e.has)
	switch {
	case c.VerifyOnly:
		r := Result{Missing: map[Partition]bool{}}
		for _, p := range missing {
			r.Missing[p] = true
		}
		s.reply(k, r)
	case e.state == ongoing && len(missing) == 0:
		// In version 1, all transactions can have the same producer epoch, so a replaced coordinator may take a later
		// transaction's request for a retry. Repeated makes it confirm its leadership before it responds.
		s.reply(k, Result{Repeated: !c.V2})
	default:
		m := s.transition(e)
		if m.state != ongoing {
			m.state = ongoing
			m.startMs = s.now.UnixMs
		}
		m.partitions = Sorted(append(missing, e.partitions...))
		m.version = protocolVersion(c.V2)
		s.proposeFor(k, c.ID, m, func(*entry) { s.reply(k, Result{}) })
	}
}

// protocolVersion returns the transaction protocol version to store in state records and markers. As in Kafka,
// version 1 is stored as 0.
func protocolVersion(v2 bool) int16 {
	if v2 {
		return Version2
	}
	return 0
}
