package client

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Routes is a client's metadata cache: the brokers, and each partition's leader and epoch. It is refreshed
// when a response shows that it is stale, or a connection ends. It ignores older leader epochs.
type Routes struct {
	// Bootstrap holds the broker addresses that the client knows before its first Metadata response, like
	// bootstrap.servers.
	Bootstrap []string
	// Rack is the client's rack, or empty.
	Rack string
	// Connected is the address of a broker to which the client has another working connection, or empty.
	Connected string

	brokers    []brokerAddr
	topics     []*Topic
	leaders    map[string]leaderAndEpoch // keyed by Partition.String; never iterated, because Go's random map order would make runs irreproducible
	stale      bool
	asked      clock.Instant
	conn       *Conn
	seenEpochs map[string]int32 // the leader epochs received on this connection; never iterated
}

type brokerAddr struct {
	id   int32
	addr string
}

type leaderAndEpoch struct {
	id    int32
	epoch int32
}

// minRefreshInterval is the shortest time between two Metadata requests.
const minRefreshInterval = 20 * time.Millisecond

// anyBroker returns the address of a random broker.
func (e *Env) anyBroker() string {
	r := e.Routes
	if r == nil {
		return e.Addr
	}
	n := e.Rand.IntN(len(r.Bootstrap) + len(r.brokers))
	if n < len(r.Bootstrap) {
		return r.Bootstrap[n]
	}
	return r.brokers[n-len(r.Bootstrap)].addr
}

// optionalDialTimeout is how long a client that is already connected to one broker waits for another, for a request that
// any broker can answer. Java and librdkafka send such a request on an open connection, so a broker that is down does not
// delay them. A simulated client tries a random broker first, in order to see every broker's metadata.
const optionalDialTimeout = 100 * time.Millisecond

// openAny connects to a random broker, or else to the one that the client is already connected to.
func (e *Env) openAny(t *task.T) *Conn {
	r := e.Routes
	timeout := e.RequestTimeout
	if r.Connected != "" {
		timeout = optionalDialTimeout
	}
	conn := e.openAs(t, e.anyBroker(), e.Name, t.Now().Add(timeout))
	if conn == nil && r.Connected != "" {
		conn = e.open(t, r.Connected)
		if conn == nil {
			r.Connected = ""
		}
	}
	return conn
}

// addrOf returns a broker's address, or "" if it is unknown.
func (r *Routes) addrOf(id int32) string {
	for _, b := range r.brokers {
		if b.id == id {
			return b.addr
		}
	}
	return ""
}

// BrokerAddr returns a broker's address. If the broker is unknown, it returns "" and has the metadata refreshed.
func (e *Env) BrokerAddr(id int32) string {
	addr := e.Routes.addrOf(id)
	if addr == "" {
		e.Outdated()
	}
	return addr
}

// Leader returns the address and epoch of a partition's cached leader, or "" if no leader is known. A client
// whose e.Routes is nil uses only one broker, so Leader then returns e.Addr.
func (e *Env) Leader(topic *Topic, index int32) (addr string, epoch int32) {
	if e.Routes == nil {
		return e.Addr, -1
	}
	l, ok := e.Routes.leaders[Partition{topic, index}.String()]
	if !ok || l.id < 0 {
		return "", -1
	}
	return e.Routes.addrOf(l.id), l.epoch
}

// Find is like Leader, but first refreshes missing or stale metadata.
func (e *Env) Find(t *task.T, topic *Topic, index int32) (addr string, epoch int32) {
	r := e.Routes
	if r == nil {
		return e.Addr, -1
	}
	if !slices.Contains(r.topics, topic) {
		r.topics = append(r.topics, topic)
		r.stale = true
	}
	addr, epoch = e.Leader(topic, index)
	if addr != "" && !r.stale {
		return addr, epoch
	}
	e.refresh(t)
	return e.Leader(topic, index)
}

// Outdated marks the cached metadata as stale.
func (e *Env) Outdated() {
	if e.Routes != nil {
		e.Routes.stale = true
	}
}

// refused handles an error for a partition: it marks the metadata as stale, and takes the leader that the response names
// if its epoch is newer.
func (e *Env) refused(p Partition, leader, epoch int32) {
	e.Outdated()
	r := e.Routes
	if r == nil || leader < 0 || epoch < 0 {
		return
	}
	if l, ok := r.leaders[p.String()]; ok && l.epoch < epoch && r.addrOf(leader) != "" {
		r.leaders[p.String()] = leaderAndEpoch{leader, epoch}
	}
}

// refresh updates e.Routes with one Metadata request. It does not retry.
func (e *Env) refresh(t *task.T) {
	r := e.Routes
	if now := t.Now(); r.asked != 0 && now < r.asked.Add(minRefreshInterval) {
		t.Sleep(r.asked.Add(minRefreshInterval))
	}
	r.asked = t.Now()
	if r.conn == nil {
		r.conn = e.openAny(t)
		if r.conn == nil {
			e.pause(t)
			return
		}
		r.seenEpochs = make(map[string]int32)
	}
	var names []string
	for _, topic := range r.topics {
		names = append(names, topic.Name)
	}
	resp, err := r.conn.Call(t, wire.Metadata(int16(7+e.Rand.IntN(7)), names...), e.deadline(t))
	if err != nil {
		e.CloseRoutes()
		return
	}
	e.applyMetadata(resp.(*kmsg.MetadataResponse))
	if e.Rand.IntN(4) == 0 { // sometimes disconnect, so that the next refresh picks a random broker again
		e.CloseRoutes()
	}
}

// CloseRoutes closes the connection that Find uses for Metadata requests.
func (e *Env) CloseRoutes() {
	if r := e.Routes; r != nil && r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}

// applyMetadata updates the routes from a response. It checks that leader epochs never decrease on one
// connection (I10).
func (e *Env) applyMetadata(m *kmsg.MetadataResponse) {
	r := e.Routes
	if r.leaders == nil {
		r.leaders = make(map[string]leaderAndEpoch)
	}
	if len(m.Brokers) > 0 {
		r.brokers = r.brokers[:0]
	}
	for _, b := range m.Brokers {
		r.brokers = append(r.brokers, brokerAddr{b.NodeID, fmt.Sprintf("%s:%d", b.Host, b.Port)})
	}
	r.stale = false
	for _, topic := range r.topics {
		for i := range m.Topics {
			rt := &m.Topics[i]
			if rt.Topic == nil || *rt.Topic != topic.Name {
				continue
			}
			for _, p := range rt.Partitions {
				k := Partition{topic, p.Partition}.String()
				if before, ok := r.seenEpochs[k]; ok && p.LeaderEpoch < before {
					e.Rec.Failf(checker.EpochsMonotonic, k, "client %d: the leader epoch fell from %d to %d on one connection", e.ID, before, p.LeaderEpoch)
				}
				r.seenEpochs[k] = p.LeaderEpoch
				if l, ok := r.leaders[k]; !ok || l.epoch <= p.LeaderEpoch {
					r.leaders[k] = leaderAndEpoch{p.Leader, p.LeaderEpoch}
				}
				r.stale = r.stale || p.Leader < 0
			}
		}
	}
}
