package client

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
)

// Recorder records the operations of all clients in a run. It is safe for concurrent use.
type Recorder struct {
	mu          sync.Mutex
	stamp       history.Stamp
	h           history.History
	index       map[history.Partition]int
	topics      []linear.TopicOp
	offsets     []linear.OffsetOp
	verdict     checker.Verdict
	tally       checker.Tally // the checks' statistics; not kept in `verdict`, because each call of Take would then report them again
	ops         int
	owners      map[string]string // the owner of each partition in each generation
	assignments map[string][]byte // the assignments that group leaders sent, by generation and member
	joined      map[string]joined // the generation that was last received in each group
	emptied     map[string]int    // how often each group has lost its last member
	given       map[int64]int     // the client that received each producer id
	notes       map[int]string    // each client's latest Note
	// epochs holds the OffsetForLeaderEpoch responses, by partition.
	epochs    map[int][]epochResponse
	excusable []excusable
	configs   map[string]map[string]string
	// powerLosses counts the power losses so far. A broker may lose unsynced state in each.
	powerLosses int
	// boots counts broker starts. loads lists the starts and the reloads of producer state, in order.
	boots int
	loads []load
	// Unwatched means that the run cannot see when brokers rebuild a log's producer state, so it calls Boot but
	// never Reload. Any broker's start then counts as a Reload of every log on every broker: the start can change
	// leaders, and a follower rebuilds its producer state when a new leader makes it truncate. Set Unwatched
	// before the run.
	Unwatched bool
	// OffsetsSynced means that committed offsets and generations are acknowledged only once they are synced
	// (log.flush.interval.messages=1), so they must survive a power loss. Set it before the run.
	OffsetsSynced bool
	// MayExpireIn, if set, reports whether a producer may expire if it is idle for the given time.
	MayExpireIn func(idle time.Duration) bool
	// Coordinates, if set, reports whether the committed metadata makes the broker at addr a group's coordinator.
	Coordinates func(group, addr string) bool
	// ReplacedAt, if set, returns when another broker succeeded the one at addr as a group's coordinator. It returns 0
	// if none has, or if the broker at addr has resigned or learned of that.
	ReplacedAt func(group, addr string) history.Stamp
	// GroupLosses, if set, returns the permitted data losses of the __consumer_offsets partition that stores a
	// group. A loss is permitted if Kafka's guarantees allow it, as in an unclean election. The function must not
	// call the recorder.
	GroupLosses func(group string) checker.Losses
	// GroupCut, if set, reports whether a permitted data loss removed a group's newer records from
	// __consumer_offsets after compaction had already removed its older ones.
	GroupCut func(group string) bool
	// OnTold, if set, is called when a Produce or Fetch response shows that records are below the high watermark.
	// It returns the role of the responding broker, and may call the recorder.
	OnTold func(Told) Teller
	// OnPoll, if set, is called for every completed poll, before OnTold.
	OnPoll func(p history.Poll)
	// Holds, if set, reports whether the broker at addr has the record with the given digest. Here and below, the
	// argument "log" is a partition's number from [Recorder.Partition].
	Holds func(log int, digest uint64, addr string) history.Held
	// OnlyRemote, if set, reports whether the broker at addr has an offset only in the object store.
	OnlyRemote func(partition, addr string, offset int64) bool
	// CompactedPast, if set, reports whether compaction has removed all records of a partition in the offset range
	// [from, to), and has also processed offsets beyond that range.
	CompactedPast func(partition string, from, to int64) bool
	// InGap, if set, reports whether a consumer at an offset may wait in the gap after a loss.
	InGap func(partition string, offset int64) bool
	// Leads, if set, reports whether the broker at addr is the leader in the log's newest leader epoch.
	Leads func(log int, addr string) bool
	// LedIn, if set, returns the newest leader epoch in which the broker at addr has led the log, or -1 if there
	// is none. It considers only what happened before the given event number (see [Recorder.Stamp]).
	LedIn func(log int, addr string, asked history.Stamp) int32
	// Reelected, if set, reports whether the broker at addr has led the log in an epoch that is greater than the
	// argument "after" and that starts at or below offset.
	Reelected func(log int, addr string, after int32, offset int64) bool
}

// Teller is the role of the broker that sent a response.
type Teller uint8

const (
	// Leading means that the broker leads the partition, as far as is known.
	Leading Teller = iota
	// Following means that the broker is not the leader in the response's leader epoch: another broker is, or none
	// is yet.
	Following
	// Stranded means that the broker still reports offsets that the partition has lost in a permitted data loss,
	// and has not been the leader since that loss.
	Stranded
)

// Told describes a response which showed a client that all of a log's records with offset < Below are
// committed.
type Told struct {
	Log   int
	Below int64
	Asked history.Stamp // when the request was sent
	Epoch int32         // the leader epoch of the response, or -1 if unknown
	By    string        // the address of the responding broker
}

// NewRecorder returns an empty recorder.
func NewRecorder() *Recorder {
	return &Recorder{
		index: map[history.Partition]int{}, epochs: map[int][]epochResponse{}, configs: map[string]map[string]string{},
		owners: map[string]string{}, assignments: map[string][]byte{}, joined: map[string]joined{}, emptied: map[string]int{},
		given: map[int64]int{}, notes: map[int]string{},
	}
}

// Stamp returns a new event number. These numbers increase, and serve as the logical clock of the history.
func (r *Recorder) Stamp() history.Stamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stamp++
	return r.stamp
}

// Partition returns the number that identifies p in the history, and assigns one on first use. Other methods
// take this number as their argument "log".
func (r *Recorder) Partition(p history.Partition) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, ok := r.index[p]
	if !ok {
		i = len(r.h.Partitions)
		r.index[p] = i
		r.h.Partitions = append(r.h.Partitions, p)
		r.h.Logs = append(r.h.Logs, history.Log{})
		r.h.Replicated = append(r.h.Replicated, false)
		r.h.Epochs = append(r.h.Epochs, nil)
	}
	return i
}

// Send records the start of an attempt to produce, and returns its index, to pass to Settle.
func (r *Recorder) Send(s history.Send) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Sends = append(r.h.Sends, s)
	r.ops++
	return len(r.h.Sends) - 1
}

// Settle records the outcome of send i. The argument "by" is the address of the broker that responded.
func (r *Recorder) Settle(i int, o history.Outcome, offset int64, synced bool, by string) {
	if s := r.storeOutcome(i, o, offset, synced, by); o == history.OK && offset >= 0 && !s.Alone && r.OnTold != nil {
		r.OnTold(Told{Log: s.Partition, Below: offset + 1, Asked: s.Invoke, Epoch: -1, By: by})
	}
}

func (r *Recorder) storeOutcome(i int, o history.Outcome, offset int64, synced bool, by string) history.Send {
	epoch, reelected := r.ledIn(i, by, offset)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stamp++
	s := &r.h.Sends[i]
	s.LeaderEpoch = epoch
	s.Reelected = reelected
	s.Outcome = o
	s.Offset = offset
	s.Return = r.stamp
	s.Synced = synced
	// Without acks=all, an acknowledgement means only that the leader has the record. The exception is a partition
	// with a single replica, where the record is then committed whatever the acks setting.
	s.Alone = s.Acks != -1 && r.h.Replicated[s.Partition]
	return *s
}

// ledIn returns the newest epoch in which a broker had been leader when send i was invoked, or -1 if unknown.
// The argument "by" is that broker's address. reelected reports whether the broker may have appended at offset
// in a later epoch.
func (r *Recorder) ledIn(i int, by string, offset int64) (epoch int32, reelected bool) {
	r.mu.Lock()
	s := r.h.Sends[i]
	r.mu.Unlock()
	if r.LedIn == nil {
		return -1, false
	}
	epoch = r.LedIn(s.Partition, by, s.Invoke)
	return epoch, r.Reelected != nil && r.Reelected(s.Partition, by, epoch, offset)
}

// Disowned records that a broker rejected send i as out of order, although all earlier sends of the producer
// were acknowledged. The second argument describes that broker's state in its fields Restarted, Deposed,
// Bereft and Held (see [history.Send]). Its other fields are ignored.
func (r *Recorder) Disowned(i int, why history.Send) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stamp++
	s := &r.h.Sends[i]
	s.Disowned = true
	s.Restarted = why.Restarted
	s.Deposed = why.Deposed
	s.Bereft = why.Bereft
	s.Held = why.Held
	s.Return = r.stamp
}

// leads reports whether the broker at addr is a log's newest leader. It returns true if r.Leads is nil.
func (r *Recorder) leads(log int, addr string) bool { return r.Leads == nil || r.Leads(log, addr) }

func (r *Recorder) coordinates(group, addr string) bool {
	return r.Coordinates == nil || r.Coordinates(group, addr)
}

// held reports whether the log of the broker at addr contains send i.
func (r *Recorder) held(i int, addr string) history.Held {
	r.mu.Lock()
	s := r.h.Sends[i]
	r.mu.Unlock()
	if r.Holds == nil {
		return history.Unseen
	}
	return r.Holds(s.Partition, s.Digest, addr)
}

// Poll records a completed poll.
func (r *Recorder) Poll(p history.Poll) {
	// A consumer in a gap gets its own offset as the high watermark, which says nothing about the log.
	inGap := len(p.Records) == 0 && p.HighWatermark == p.From && r.InGap != nil && r.InGap(r.Name(p.Partition), p.From)
	if inGap {
		p.HighWatermark = -1
	}
	if r.OnPoll != nil && !inGap {
		r.OnPoll(p)
	}
	if r.OnTold != nil && !inGap {
		teller := r.OnTold(Told{Log: p.Partition, Below: p.HighWatermark, Asked: p.Invoke, Epoch: p.LeaderEpoch, By: p.Node})
		p.Bygone = teller == Stranded
		p.Follower = p.Follower || teller == Following
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops++
	r.h.Polls = append(r.h.Polls, p)
}

// Removal records a DeleteRecords request that may take effect, and returns its index, to pass to Removed.
func (r *Recorder) Removal(x history.Removal) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Removals = append(r.h.Removals, x)
	r.ops++
	return len(r.h.Removals) - 1
}

// Removed notes that a DeleteRecords was acknowledged.
func (r *Recorder) Removed(i int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Removals[i].Acked = true
}

// Topic adds an operation on a topic's metadata.
func (r *Recorder) Topic(o linear.TopicOp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.topics = append(r.topics, o)
	r.ops++
}

// Offset adds an operation on a committed offset.
func (r *Recorder) Offset(o linear.OffsetOp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.offsets = append(r.offsets, o)
	r.ops++
}

// PowerLoss notes that unsynced data may be gone from now on.
func (r *Recorder) PowerLoss() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.powerLosses++
}

// PowerLosses returns the number of power losses so far.
func (r *Recorder) PowerLosses() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.powerLosses
}

// Losses returns how often a log may have lost records so far, as recorded by [Recorder.Cut]. In a run with a
// single broker, these are the power losses. In a cluster, they are the permitted data losses.
func (r *Recorder) Losses(log int) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.h.Cuts {
		if c.Partition == log {
			n++
		}
	}
	return n
}

// load records that a broker rebuilt a partition's producer state from its log or, if log is "", that the
// broker started. The field "by" is the broker's address.
type load struct{ by, log string }

// Boot notes that the broker at an address was started.
func (r *Recorder) Boot(by string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.boots++
	r.loads = append(r.loads, load{by: by})
}

// Reload records that the broker at an address rebuilds a partition's producer state, after opening or
// truncating its log.
func (r *Recorder) Reload(by, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loads = append(r.loads, load{by, name})
}

// Loads returns the number of Boot and Reload calls so far, to pass to Loaded.
func (r *Recorder) Loads() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.loads)
}

// Loaded reports whether the broker with the given address has rebuilt a log's producer state since an earlier
// call of Loads, whose result is the last argument. A broker that starts without the log does not count,
// because it learns the producers batch by batch as it replicates.
func (r *Recorder) Loaded(log int, by string, since int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return (r.Unwatched && len(r.loads) > since) || slices.Contains(r.loads[since:], load{by, PartitionName(r.h.Partitions[log])})
}

// started reports whether the broker with the given address has started since an earlier call of Loads, whose
// result is the last argument.
func (r *Recorder) started(by string, since int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.loads[since:], load{by: by})
}

// Boots returns the number of broker starts so far.
func (r *Recorder) Boots() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.boots
}

// Cut records that a log lost its records from the given offset on, as in a power loss.
func (r *Recorder) Cut(c history.Cut) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Cuts = append(r.h.Cuts, c)
}

// Failf records a violation that a client observed.
func (r *Recorder) Failf(invariant, where, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verdict.Failf(invariant, where, format, args...)
}

// Count adds n to the number of operations that a check applied to, for the run's statistics.
func (r *Recorder) Count(c checker.Check, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tally.Count(c, n)
}

// Excuse records in the run's statistics that a check skipped one operation because of the given exemption. It
// always returns true, so that it can be part of a condition.
func (r *Recorder) Excuse(c checker.Check, e checker.Exemption) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tally.Excuse(c, e)
}

// Tally returns a copy of what Count and Excuse have noted.
func (r *Recorder) Tally() *checker.Tally {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tally
	for _, e := range r.excusable {
		if e.excused() {
			t.Excuse(e.check, e.exemption)
		}
	}
	r.tallyEpochEnds(&t)
	return &t
}

// Failed reports whether a client has observed a violation.
func (r *Recorder) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.verdict.OK()
}

// Ops is the number of client operations so far.
func (r *Recorder) Ops() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ops
}

// Take returns the histories to check, and the violations that clients observed.
func (r *Recorder) Take() (*history.History, []linear.TopicOp, []linear.OffsetOp, checker.Verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := r.verdict
	for _, e := range r.excusable {
		if !e.excused() {
			seen.Violations = append(slices.Clip(seen.Violations), e.violation)
		}
	}
	return &r.h, r.topics, r.offsets, seen
}

// Log returns the number that identifies a partition in the history.
func (r *Recorder) Log(topic string, id [16]byte, index int32) int {
	return r.Partition(history.Partition{Topic: topic, ID: id, Index: index})
}

// Replicate records whether a log has several replicas.
func (r *Recorder) Replicate(log int, on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Replicated[log] = on
}

// Name returns the directory name, such as "orders-0", of the partition with log number i.
func (r *Recorder) Name(i int) string { return PartitionName(r.h.Partitions[i]) }

// TopicID returns the topic ID of the partition with log number i.
func (r *Recorder) TopicID(i int) [16]byte { return r.h.Partitions[i].ID }

// Index returns the log number for a directory name such as "orders-0", or -1 if there is none.
func (r *Recorder) Index(name string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, p := range r.h.Partitions {
		if PartitionName(p) == name {
			return i
		}
	}
	return -1
}

// PartitionName returns a partition's directory name, such as "orders-0".
func PartitionName(p history.Partition) string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// Note stores a client's latest status, so that a failure report can show why the client is still waiting.
func (r *Recorder) Note(client int, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notes[client] = fmt.Sprintf(format, args...)
}

// producerID checks that no producer id is assigned twice. Blocks of ids are allocated in the metadata log, so
// a duplicate counts as a violation of the metadata invariant I31.
func (r *Recorder) producerID(client int, id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first, twice := r.given[id]; twice {
		r.verdict.Failf(checker.MetadataMatchesLog, "producer ids", "producer id %d was given to client %d and to client %d", id, first, client)
	}
	r.given[id] = client
}

// Notes returns each client's latest Note.
func (r *Recorder) Notes() map[int]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.notes
}

func (r *Recorder) noteConfigs(topic string, configs [][2]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.configs[topic] = map[string]string{}
	for _, kv := range configs {
		r.configs[topic][kv[0]] = kv[1]
	}
}

// TopicConfigs returns the settings that [Create] was given for a topic, or nil.
func (r *Recorder) TopicConfigs(topic string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.configs[topic]
}
