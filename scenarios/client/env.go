package client

import (
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker/history"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// Topic describes a topic that workloads use. Its fields have the values from the topic's creation.
type Topic struct {
	Name       string
	ID         [16]byte
	Partitions int32
	// Synced means that the topic has flush.messages=1, so acknowledged records are synced.
	Synced bool
	// MaxBatchBytes is the largest batch that the topic accepts, by max.message.bytes and segment.bytes.
	MaxBatchBytes int
	// Replication is the replication factor; 0 means 1, and -1 the default. Assignment, if set, lists each partition's replicas.
	Replication int16
	Assignment  [][]int32
	// MinInsync is min.insync.replicas; 0 means 1.
	MinInsync int
	// Unclean is unclean.leader.election.enable.
	Unclean bool
	// Keys, if not 0, is how many different keys producers use, and means that every record has a key.
	Keys int
	// A [Producer] adds TimestampShift to the timestamps of its batches, except for UnshiftedPercent of them.
	TimestampShift   time.Duration
	UnshiftedPercent int
}

// Replicated reports whether the replication factor is above 1.
func (t *Topic) Replicated() bool { return t.Replication > 1 }

// maxPadding returns how many padding bytes each of n records may have, so that their batch stays within
// t.MaxBatchBytes. It leaves a margin for records that contain some of their padding twice, for record and
// batch overhead, and for codecs that enlarge small batches.
func (t *Topic) maxPadding(n int) int {
	if t.MaxBatchBytes == 0 {
		return 1 << 20
	}
	return max(0, (t.MaxBatchBytes-200)*2/3/n-60)
}

// Feature is a feature that an operator may set to any level in [Min, Max].
type Feature struct {
	Name     string
	Min, Max int16
}

// Env holds the network, recorder and settings of one client.
type Env struct {
	Net  net.Network
	Addr string
	// Routes is set for a cluster of several brokers. Addr is then ignored.
	Routes *Routes
	Rand   *rand.Rand
	Rec    *Recorder
	// Repertoire switches some of the client's operations off.
	Repertoire Repertoire
	// ID is the client's number in the history.
	ID   int
	Name string
	// RequestTimeout is how long the client waits for a response.
	RequestTimeout time.Duration
	// Pace, if not zero, is the mean pause between operations against a real broker.
	Pace time.Duration
	// MaxBackoff, if not zero, is the longest pause after a failure.
	MaxBackoff time.Duration
	// Enough reports whether the fault phase is over, after which the client starts no new operations.
	Enough func() bool
	// Prompt, if set, reports whether the run is free of long delays, such as slow disks, paused processes and
	// tasks that the scheduler holds back.
	Prompt func() bool
	// OnRequest, if set, is called for requests that are not part of the Recorder's history.
	OnRequest func(Request)
}

func (e *Env) deadline(t *task.T) clock.Instant { return t.Now().Add(e.RequestTimeout) }

// pause sleeps for a random back-off after a failure.
func (e *Env) pause(t *task.T) bool {
	backoff := time.Duration(5+e.Rand.IntN(200)) * time.Millisecond
	if e.MaxBackoff > 0 {
		backoff = backoff * (e.MaxBackoff / 205) / time.Millisecond
	}
	return t.Sleep(t.Now().Add(backoff))
}

// throttle sleeps for about Pace, so that a run against a real broker does not record too large a history.
func (e *Env) throttle(t *task.T) {
	if e.Pace > 0 {
		t.Sleep(t.Now().Add(time.Duration(e.Rand.Int64N(2 * int64(e.Pace)))))
	}
}

func (e *Env) partition(topic *Topic, p int32) int {
	return e.Rec.Partition(history.Partition{Topic: topic.Name, ID: topic.ID, Index: p})
}

// open makes one attempt to connect, and returns nil if it fails. A response that violates the protocol fails the run.
func (e *Env) open(t *task.T, addr string) *Conn { return e.openAs(t, addr, e.Name, e.deadline(t)) }

func (e *Env) openAs(t *task.T, addr, clientID string, deadline clock.Instant) *Conn {
	c, err := Dial(t, e.Net, addr, clientID, deadline)
	if err != nil {
		return nil
	}
	c.onViolation = func(err error) { e.Rec.Failf(InvariantOf(err), e.Name, "%v", err) }
	return c
}

// dial connects, trying again until it works or the task stops.
func (e *Env) dial(t *task.T) *Conn {
	for !t.Stopping() {
		if c := e.open(t, e.anyBroker()); c != nil {
			return c
		}
		if !e.pause(t) {
			break
		}
	}
	return nil
}

// definite reports whether a Produce error code proves that nothing was appended. The argument "waits" is true
// if the broker delays its response after the append, as for acks=all. A not-leader or unknown-topic error
// then proves nothing, because a broker that stops leading also fails the delayed requests.
func definite(code int16, waits bool) bool {
	switch kerr.ErrorForCode(code) {
	case kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return !waits
	case kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage, kerr.InvalidTimestamp, kerr.UnsupportedCompressionType,
		kerr.NotEnoughReplicas, kerr.InvalidRequiredAcks, kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.TopicAuthorizationFailed:
		return true
	}
	return false
}

func name(code int16) string {
	if err := kerr.ErrorForCode(code); err != nil {
		return err.(*kerr.Error).Message
	}
	return "NONE"
}

// Repertoire selects the operations that the clients of one run use. Some states are reached only if an operation
// never happens: for example, a group that is deleted all the time never grows old. The zero value has all
// operations, and any other value lacks about a quarter of them.
type Repertoire uint64

// Has reports whether the clients use the named operation.
func (r Repertoire) Has(operation string) bool {
	h := fnv.New64a()
	h.Write([]byte(operation))
	return r == 0 || rand.NewPCG(uint64(r), h.Sum64()).Uint64()%4 > 0
}

// Operation returns one of the names that are in the client's Repertoire, at random. List a name several times to
// make it more frequent. If the Repertoire has none of the names, Operation chooses among all of them.
func (e *Env) Operation(names ...string) string {
	var used []string
	for _, name := range names {
		if e.Repertoire.Has(name) {
			used = append(used, name)
		}
	}
	if len(used) == 0 {
		used = names
	}
	return used[e.Rand.IntN(len(used))]
}

// Sometimes returns true on one call in n, if the named operation is in the client's Repertoire.
func (e *Env) Sometimes(operation string, n int) bool {
	return e.Repertoire.Has(operation) && e.Rand.IntN(n) == 0
}

// OneIn returns true with probability 1/n, and never if n is 0.
func (e *Env) OneIn(n int) bool { return n > 0 && e.Rand.IntN(n) == 0 }

// Version returns a random request version in the range [oldest, newest].
func (e *Env) Version(oldest, newest int16) int16 {
	return oldest + int16(e.Rand.IntN(int(newest-oldest)+1))
}

// Pick returns one of the values at random.
func (e *Env) Pick[V any](from ...V) V { return from[e.Rand.IntN(len(from))] }
