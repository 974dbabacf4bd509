// Package audit detects mistakes of Kafka applications, such as those that lose, duplicate or skip records. It
// records clients' requests and responses, and compares them with the leaders' logs when a report is
// requested.
//
// If the traffic fits a correct application as well as a mistake, the report lists the case as not checked.
//
// Its record of the traffic takes less than 160 MiB: stateMaxBytes for offsets and names, journalMaxBytes for the latest
// events, and bounded tables of hashes: of records that were recently sent, acknowledged or repeated, of unconfirmed ones,
// and of sequence numbers. Progress also keeps an entry for each ID of an expectation.
//
// Package expect defines and matches expectations, package reference compares outputs with those of runs without faults,
// and package diagnose finds the cause of a difference.
package audit

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/audit/expect"
	"seedlog/cmd/internal/testkit/audit/reference"
	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

const (
	stateMaxBytes = 32 << 20
	// entryBytes and spanBytes are upper estimates for a map entry without its strings, and for a span.
	entryBytes = 256
	spanBytes  = 32
)

// Cluster gives an Audit access to the nodes' state. Its methods do not block.
type Cluster interface {
	// Image is the newest metadata that any node has had.
	Image() *meta.Image
	// Replica is a node's replica of a partition, or nil.
	Replica(node int, key replica.Key) *replica.Partition
	// LeaderReplica is the leader's replica, or nil if no leader is available.
	LeaderReplica(key replica.Key) *replica.Partition
}

// Audit records the client traffic of one cluster, for [Audit.Report] to analyze.
type Audit struct {
	cluster Cluster
	seed    maphash.Seed

	mu sync.Mutex
	recording
	clients       map[string]*client
	openConns     map[uint64]bool
	newestConn    uint64 // the highest connection ID so far; later connections have higher IDs
	traffic       Traffic
	crashes       int32 // how often an instance of the application has ended
	sendsInFlight int
	generation    int // counts the changes of the expectations
	decoder       expect.Decoder
}

// recording is the part of an Audit that Reset discards.
type recording struct {
	freeBytes    int // negative once the memory limit has been reached
	acknowledged map[ackKey]*spans
	sent         recentRecords
	resent       map[recordHash]*resentRecord
	copies       copyTracker
	sequences    sequenceTracker
	decompressor record.Decompressor
	readers      map[replica.Key]map[string]*reader // by partition, and then by client ID
	positioned   map[replica.Key]*struct{}          // the partitions that some fetch request has named
	groups       map[string]*group
	skipped      map[skipKey]*spans
	transactions map[string]*transaction
	unconfirmed  unconfirmedRecords
	confirmed    map[recordHash]bool // recently acknowledged records, by client ID, topic, key and value
	outcomes     map[producedTopic]*outcomes
	repeaters    map[repeater]*struct{}
	unchecked    map[string]*struct{} // lines for the report's list of what was not checked
	expectations []Expectation
	references   []*reference.Reference
	writers      map[string]*writers // by topic
	stored       storedBatches

	subscriptions map[subscription]*bool // false after the consumer has left
	missedTopics  map[missedTopic]*struct{}

	journal   journal
	cursors   map[consumerKey]*cursor         // by client ID
	positions map[consumerKey]*int64          // the committed offsets, by group
	shares    map[consumerKey]*sharePartition // by group
	forgotten map[replica.Key]int64           // the offsets below which Reset may have discarded fetches
	follower  *follower                       // nil before and during a call of Progress
	consumes  bool
	hadPause  bool
	hasState  bool
	exited    bool
	untracked bool // a record without an acknowledgement did not fit into `unconfirmed`
}

// New returns an Audit that has recorded nothing yet.
func New(c Cluster) *Audit {
	return &Audit{cluster: c, seed: maphash.MakeSeed(), recording: newRecording(), clients: map[string]*client{}, openConns: map[uint64]bool{}}
}

// Reset forgets the recorded traffic and the expectations, so that another test can use the cluster. Clients may
// stay connected.
func (a *Audit) Reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	old := a.recording
	a.recording = newRecording()
	a.generation++
	for id, c := range a.clients {
		if c.isConnected() {
			a.reserveMemory(entryBytes + len(id))
		} else {
			delete(a.clients, id)
		}
	}
	for topic := range a.cluster.Image().Topics() {
		for i := range topic.Partitions {
			key := replica.Key{Topic: topic.ID, Partition: int32(i)}
			a.forgotten[key] = old.forgotten[key]
			if leader := a.cluster.LeaderReplica(key); leader != nil {
				a.forgotten[key] = leader.Log().LogEndOffset()
			}
		}
	}
	for key, c := range old.cursors { // a partition may have no leader now
		if end, exists := a.forgotten[key.partition]; exists {
			a.forgotten[key.partition] = max(end, c.next)
		}
	}
}

func newRecording() recording {
	return recording{
		freeBytes: stateMaxBytes, journal: journal{lastWork: time.Now()}, forgotten: map[replica.Key]int64{},
		cursors: map[consumerKey]*cursor{}, positions: map[consumerKey]*int64{}, shares: map[consumerKey]*sharePartition{},
		acknowledged: map[ackKey]*spans{}, resent: map[recordHash]*resentRecord{}, readers: map[replica.Key]map[string]*reader{},
		copies: copyTracker{senders: map[producedTopic]*sender{}}, sequences: sequenceTracker{acknowledged: map[topicPayload]*reusingAttempt{}},
		positioned: map[replica.Key]*struct{}{}, groups: map[string]*group{}, skipped: map[skipKey]*spans{}, transactions: map[string]*transaction{},
		unconfirmed: unconfirmedRecords{map[payload]*attempt{}, map[recordHash]uint8{}},
		confirmed:   map[recordHash]bool{}, outcomes: map[producedTopic]*outcomes{},
		repeaters: map[repeater]*struct{}{}, unchecked: map[string]*struct{}{}, writers: map[string]*writers{},
		subscriptions: map[subscription]*bool{}, missedTopics: map[missedTopic]*struct{}{},
	}
}

// Observe records a request, and returns a Watch that records its response. Install it as the observer of an
// intercept.Interceptor.
func (a *Audit) Observe(r *intercept.Request) intercept.Watch {
	a.mu.Lock()
	defer a.mu.Unlock()
	closed := a.noteClient(r)
	watch := a.watch(r)
	watch.Closed = closed
	return watch
}

func (a *Audit) watch(r *intercept.Request) intercept.Watch {
	switch req := r.Body.(type) {
	case *kmsg.ProduceRequest:
		return a.produce(r, req)
	case *kmsg.FetchRequest:
		a.fetching(r.ClientID, req)
		return onResponse(a, func(resp *kmsg.FetchResponse) { a.fetched(r, req, resp) })
	case *kmsg.ShareFetchRequest:
		a.noteUnchecked("how client %q acknowledges the records of its share group", r.ClientID)
		return a.shareFetch(r, req)
	case *kmsg.ShareAcknowledgeRequest:
		return a.shareAcknowledge(r, req)
	case *kmsg.ListOffsetsRequest:
		return onResponse(a, func(resp *kmsg.ListOffsetsResponse) { a.listed(r.ClientID, req, resp) })
	case *kmsg.OffsetFetchRequest:
		return onResponse(a, func(resp *kmsg.OffsetFetchResponse) { a.offsetsFetched(r.ClientID, req, resp) })
	case *kmsg.OffsetCommitRequest:
		return onResponse(a, func(resp *kmsg.OffsetCommitResponse) { a.offsetsCommitted(r.ClientID, req, resp) })
	case *kmsg.TxnOffsetCommitRequest:
		opened := a.mayOpen(r.ClientID, &req.TransactionalID)
		return onResponse(a, func(resp *kmsg.TxnOffsetCommitResponse) {
			if a.txnOffsetsCommitted(r.ClientID, req, resp) {
				opened()
			}
		})
	case *kmsg.AddOffsetsToTxnRequest:
		return onResponse(a, func(resp *kmsg.AddOffsetsToTxnResponse) { a.endIfFenced(&req.TransactionalID, resp.ErrorCode) })
	case *kmsg.AddPartitionsToTxnRequest:
		return onResponse(a, func(resp *kmsg.AddPartitionsToTxnResponse) {
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					a.endIfFenced(&req.TransactionalID, p.ErrorCode)
				}
			}
		})
	case *kmsg.EndTxnRequest:
		responded := a.end(r.ClientID, &req.TransactionalID, req.Commit)
		return onResponse(a, func(resp *kmsg.EndTxnResponse) { responded(resp.ErrorCode) })
	case *kmsg.InitProducerIDRequest:
		responded := a.end(r.ClientID, req.TransactionalID, false)
		return onResponse(a, func(resp *kmsg.InitProducerIDResponse) { responded(resp.ErrorCode) })
	}
	return intercept.Watch{}
}

// onResponse returns a Watch that passes the response to fn, with the Audit locked.
func onResponse[R kmsg.Response](a *Audit, fn func(R)) intercept.Watch {
	return intercept.Watch{Responded: func(resp kmsg.Response) {
		a.mu.Lock()
		defer a.mu.Unlock()
		fn(resp.(R))
	}}
}

// noteUnchecked adds a line to every later report's list of what was not checked.
func (a *Audit) noteUnchecked(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	entry(a, a.unchecked, line, len(line))
}

// reserveMemory charges bytes to the memory budget, and reports whether they fit. After one failure it always fails.
func (a *Audit) reserveMemory(bytes int) bool {
	if a.freeBytes >= 0 {
		a.freeBytes -= bytes
	}
	return a.freeBytes >= 0
}

// entry returns m[key], creating it if it is missing. It returns nil if the new entry, with stringBytes bytes
// of strings, would exceed the memory limit.
func entry[K comparable, V any](a *Audit, m map[K]*V, key K, stringBytes int) *V {
	v := m[key]
	if v == nil && a.reserveMemory(entryBytes+stringBytes) {
		v = new(V)
		m[key] = v
	}
	return v
}

// addSpan adds s to set. It does nothing if set is nil or the memory limit has been reached.
func (a *Audit) addSpan(set *spans, s span) {
	if set != nil && a.reserveMemory(0) {
		before := len(*set)
		set.add(s)
		a.reserveMemory(max(0, len(*set)-before) * spanBytes)
	}
}

// topicID returns the ID of a topic that is given by name or by ID, or zero if the name is unknown.
func (a *Audit) topicID(name string, id meta.UUID) meta.UUID {
	if id == (meta.UUID{}) {
		if topic := a.cluster.Image().Topic(name); topic != nil {
			return topic.ID
		}
	}
	return id
}
