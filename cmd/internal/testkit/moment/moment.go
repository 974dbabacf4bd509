// Package moment turns the requests of an application into the steps of its work, so that a test can time a fault by
// them. It can hold a step, pace what consumers fetch, and end the sessions of dead clients. It chooses no faults.
//
//	Fetched ──> Sending ──> Stored ──> Committing ──> Committed
//	response    request     response   request        response
//
// A step that is a request has had no effect yet. A step that is a response has taken effect, and the client does not know it yet.
package moment

import (
	"math"
	"sync"
	"time"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/testcluster"
)

// Step is a kind of Event.
type Step string

// The steps of an application's work. A commit counts only if it advances an offset. In a transaction, the commit
// is the EndTxn request, and in a share group it is an acknowledgement.
const (
	Fetched    Step = "fetched"
	Sending    Step = "sending"
	Stored     Step = "stored"
	Committing Step = "committing"
	Committed  Step = "committed"
)

// These events show the state of a client. Only [Hooks] get them.
const (
	// Polling is a fetch request.
	Polling Step = "polling"
	// Positioned means that a fetch request asks for a partition from the offset To.
	Positioned Step = "positioned"
	// Confirmed means that a coordinator has accepted a request of a group's member.
	Confirmed Step = "confirmed"
	// Subscribed means that a member of a Group subscribes to a topic, and Left that a member leaves.
	Subscribed, Left Step = "subscribed", "left"
	// TopicMissing means that a client has asked for a topic that does not exist.
	TopicMissing Step = "topic-missing"
	// TopicAwaited follows TopicMissing if a Metadata request has not let the brokers create the topic.
	TopicAwaited Step = "topic-awaited"
)

// Owner identifies the process behind a connection. [Hooks] choose the values.
type Owner int

// Outsider owns the connections that do not belong to the application under test.
const Outsider Owner = 0

// Unknown is the answer of [Hooks] for a connection whose process was not found. Its events are an Outsider's, with UnknownOwner set.
const Unknown Owner = -1

// Event is a step in one partition.
type Event struct {
	Step      Step
	Owner     Owner
	ClientID  string
	Group     string // of Subscribed and Left
	Topic     string
	Partition int32
	// The step concerns the offsets from From up to, but not including, To. Both are zero if the records have no offsets yet.
	From, To int64
	// These describe the request of Sending and Stored. With NoAcks, Stored directly follows Sending.
	Transactional, NoAcks bool
	// Records counts the records of Sending.
	Records int64
	// UnknownOwner is set if the Outsider may be a part of the application, such as a child in another process group.
	UnknownOwner bool
}

// Where returns the event's partition.
func (e Event) Where() testcluster.Partition {
	return testcluster.Partition{Topic: e.Topic, Index: e.Partition}
}

// Reaction is what happens to the request or response of an Event.
type Reaction struct {
	Hold *intercept.Hold
	// Refusal applies only to Sending.
	Refusal intercept.Refusal
}

// NoLimit lets consumers fetch a whole partition.
const NoLimit = math.MaxInt64

// Hooks follow an application. They are called concurrently, and must not call the Watcher.
type Hooks interface {
	// Owner is called with the first request of each connection.
	Owner(*intercept.Request) Owner
	React(Event) Reaction
	// Limit returns the offset at which a partition seems to end for all consumers but an Outsider's.
	Limit(testcluster.Partition) int64
}

// entriesMax bounds each table of a Watcher. A session or transaction that does not fit ends by its timeout.
const entriesMax = 100_000

// Watcher watches the clients of one cluster.
type Watcher struct {
	cluster *testcluster.Cluster
	hooks   Hooks // may be nil
	remove  func()

	mu           sync.Mutex
	traps        []*Trap
	conns        map[uint64]*connection // the open ones
	committed    map[groupPartition]int64
	sessions     map[testcluster.Session]*connection // the connection of each member's last request
	transactions map[string]*transaction
	offsetsCalls map[string]*offsetsCall // by transactional ID

	aborted         map[testcluster.Transaction]bool // the orphans that the Watcher has aborted
	abortedTooEarly string
}

type connection struct {
	id             uint64
	owner          Owner
	unknownOwner   bool
	client         string
	socket         intercept.Socket
	used           time.Time // of the last request
	librdkafka     bool
	readsCommitted bool
	// positions holds the fetch offsets, which the requests of a fetch session name only when they change.
	positions map[testcluster.Partition]int64
}

// Watch watches a cluster until Close is called. The hooks may be nil.
func Watch(cluster *testcluster.Cluster, hooks Hooks) *Watcher {
	w := newWatcher(cluster, hooks)
	w.remove = cluster.Rules().AddTap(w.tap)
	return w
}

func newWatcher(cluster *testcluster.Cluster, hooks Hooks) *Watcher {
	return &Watcher{
		cluster: cluster, hooks: hooks, conns: map[uint64]*connection{}, committed: map[groupPartition]int64{},
		sessions: map[testcluster.Session]*connection{}, transactions: map[string]*transaction{}, offsetsCalls: map[string]*offsetsCall{},
		aborted: map[testcluster.Transaction]bool{},
	}
}

// Close ends the watch for later requests.
func (w *Watcher) Close() { w.remove() }

func (w *Watcher) tap(r *intercept.Request) intercept.Handling {
	x := &exchange{Watcher: w, client: r.ClientID}
	x.conn, x.handling.Closed = w.connectionOf(r)
	w.mu.Lock()
	defer w.mu.Unlock()
	x.conn.used = time.Now()
	x.followOffsetsCall(r.Body)
	x.begin(r.Body)
	x.handling.Holds, x.holds = x.holds, nil
	return x.handling
}

// connectionOf also returns a function to call at the close of a new connection.
func (w *Watcher) connectionOf(r *intercept.Request) (c *connection, closed func()) {
	w.mu.Lock()
	c = w.conns[r.Conn]
	w.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c = &connection{id: r.Conn, client: r.ClientID, socket: r.Socket, positions: map[testcluster.Partition]int64{}}
	if w.hooks != nil {
		c.owner = w.hooks.Owner(r) // without the lock, because it may ask the operating system
	}
	if c.owner == Unknown {
		c.owner = Outsider
		c.unknownOwner = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns[c.id] = c
	return c, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.conns, c.id)
	}
}

// put sets an entry, unless the table is full.
func put[K comparable, V any](table map[K]V, key K, value V) {
	if _, known := table[key]; known || len(table) < entriesMax {
		table[key] = value
	}
}
