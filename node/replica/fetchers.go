package replica

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/partition"
)

// Remote is a client for another broker. It sends one request at a time.
type Remote interface {
	// Do sends req to the broker at addr and waits for the response until the deadline. After an error the request
	// may or may not have been applied. The response is valid until the next Do.
	Do(t *task.T, addr string, req kmsg.Request, until clock.Instant) (kmsg.Response, error)
	// Close aborts any request in progress and closes the client permanently.
	Close()
}

// source identifies one of the num.replica.fetchers fetchers that replicate from a broker.
type source struct {
	broker int32
	index  int32
}

func (s source) String() string { return fmt.Sprintf("fetcher-%d-of-broker-%d", s.index, s.broker) }

// sourceOf spreads the partitions that a broker leads over its fetchers.
func sourceOf(leader int32, k Key, fetchers int32) source {
	h := uint32(k.Partition)
	for _, b := range k.Topic {
		h = h*31 + uint32(b)
	}
	return source{leader, int32(h % uint32(max(fetchers, 1)))}
}

// assign moves p to a fetcher for reg.Leader, or stops fetching if no other broker leads. Call it after the
// role change, so that late responses of the previous fetcher fail the epoch check.
func (m *Manager) refetch(p *Partition, reg partition.Registration) {
	if m.dial == nil {
		return
	}
	var next *fetcher
	if reg.Leader != meta.NoLeader && reg.Leader != m.self {
		next = m.fetcher(sourceOf(reg.Leader, p.key, m.fetchersPerBroker))
	}
	m.mu.Lock()
	before := p.fetchedBy
	p.fetchedBy = next
	m.mu.Unlock()
	if before != nil && before != next {
		before.drop(p)
	}
	if next != nil {
		next.add(p, reg.LeaderEpoch)
	}
}

// resize sets the number of fetchers per broker and redistributes the partitions. A fetcher that is left
// without partitions disconnects and idles.
func (m *Manager) spread(fetchers int32) {
	if fetchers == m.fetchersPerBroker {
		return
	}
	m.fetchersPerBroker = fetchers
	for _, p := range m.Partitions() {
		leader, epoch := p.Leader()
		m.refetch(p, partition.Registration{Leader: leader, LeaderEpoch: epoch})
	}
}

// fetcher returns the fetcher for s, starting it if necessary.
func (m *Manager) fetcher(s source) *fetcher {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.fetchers[s]
	if f == nil {
		f = newFetcher(m, s)
		m.fetchers[s] = f
		m.sources = append(m.sources, f)
		m.group.Go(s.String(), f.run)
	}
	return f
}

// wakeAll makes every fetcher read the metadata again.
func (m *Manager) wakeFetchers() {
	for _, f := range m.allFetchers() {
		f.wake()
	}
}

func (m *Manager) allFetchers() []*fetcher {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.sources)
}

// throttle is a partition.Throttle that is safe for concurrent use.
type throttle struct {
	mu   task.Mutex
	rate partition.Throttle
}

func (q *throttle) init(rt task.Runtime) { q.mu.Init(rt, "replica.throttle") }

func (q *throttle) add(bytes int64, now clock.Instant) {
	q.mu.Lock()
	q.rate.Add(bytes, now)
	q.mu.Unlock()
}

func (q *throttle) exceeded(limit int64, now clock.Instant) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rate.Exceeded(limit, now)
}
