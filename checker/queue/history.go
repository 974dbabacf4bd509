// Package queue checks the records that were delivered to the members of one share group (KIP-932) against the
// members' acknowledgements.
//
// Partition leaders report each acquisition of records (a [Grant]) as it happens, so it is known even if its
// response is lost. The rest of a [History] comes from the clients and from the logs at the end of the run.
// The checks treat an acquisition lock as held only while the history proves that it was neither released nor
// expired.
package queue

import (
	"time"

	"seedlog/checker"
)

// History holds the settings, deliveries and acknowledgements of one share group.
type History struct {
	DeliveryLimit int16
	MaxLocks      int64
	LockDuration  time.Duration
	ReadCommitted bool
	// CopiesRecords means that each dead letter carries the value of the original record.
	CopiesRecords bool

	Partitions []*Partition
	// Alive maps each share session to the time, as a Moment.Event, at which its last successful request was sent.
	Alive map[int]int64
	// LetterLosses are the permitted losses of the group's dead letters. A loss is permitted if the faults that
	// caused it exceed what the cluster guarantees to survive.
	LetterLosses checker.Losses
	MissedPauses []MissedPause
}

// Partition is the history of one of the group's partitions. Its lists are in the order of their events.
type Partition struct {
	Name   string
	Grants []*Grant
	Acks   []*Ack

	// Finished is the group's start offset at the end of the run. Deleted is the highest log start offset that a
	// leader has had.
	Finished, Deleted int64
	// Records are the log's records, except those that compaction may have removed from some replica. Markers maps
	// a transactional record's offset to its marker.
	Records     []Record
	Markers     map[int64]Marker
	DeadLetters []DeadLetter
	// Oversized has the offsets whose keys and values may not fit into a dead letter.
	Oversized map[int64]bool
	// Losses are the permitted losses of the partition's records. StateLosses are those of the __share_group_state
	// partition that stores its share state.
	Losses, StateLosses checker.Losses
	// Compacted reports whether compaction removed a record from any replica. It may be nil.
	Compacted func(offset int64) bool
}

// Moment is a point in a run. Event is its number in the order of all simulated events, and Time is the
// simulated time.
type Moment struct {
	Event int64
	Time  time.Duration
}

// Grant is a range of offsets that a leader has locked for a member.
type Grant struct {
	Moment
	Member      string
	Broker      string
	Epoch       int32 // the leader epoch
	First, Last int64
	Count       int16

	// The remaining fields are set only if the member received the response.
	Session   int
	Requested time.Duration
	// Offsets lists the offsets in the range that have records. LastBatch is the base offset of the batch that
	// contains Last.
	Offsets   []int64
	LastBatch int64
}

// Kind is an acknowledgement type. Its values are those of the Kafka protocol.
type Kind int8

// The acknowledgement types.
const (
	Gap Kind = iota
	Accept
	Release
	Reject
	Renew
)

// Ack is the acknowledgement of one record.
type Ack struct {
	Sent   Moment
	Member string
	Offset int64
	Kind   Kind
	Count  int16 // the delivery count
	// Confirmed is the time, as a Moment.Event, at which the client learned that the acknowledgement succeeded. It
	// is 0 if the client never did.
	Confirmed int64
}

// Record is a record of a partition's log.
type Record struct {
	Offset int64
	Value  []byte
}

// Marker is the control record that ends a transaction.
type Marker struct {
	Offset int64
	Abort  bool
}

// DeadLetter is a record of the dead-letter topic. Offset and Count are the original record's offset and
// delivery count, as given in the dead letter's headers.
type DeadLetter struct {
	Record
	Count int16
}
