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

// Remote is a client for another broker. Calls of Do take turns; fetchPipeline keeps several requests in flight.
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
	// catchUp tells the second fetcher from the first; see catchup.go.
	catchUp bool
}

func (s source) String() string {
	name := fmt.Sprintf("fetcher-%d-of-broker-%d", s.index, s.broker)
	if s.catchUp {
		name += "-catch-up"
	}
	return name
}

// sourceOf picks the fetcher for partition k. It hashes k, to spread one leader's partitions over the given
// number of fetchers.
func sourceOf(leader int32, k Key, fetchers int32) source {
	h := uint32(k.Partition)
	for _, b := range k.Topic {
		h = h*31 + uint32(b)
	}
	return source{broker: leader, index: int32(h % uint32(max(fetchers, 1)))}
}

// fetcherPool owns the fetchers. It assigns a fetcher to each follower replica, and stores that fetcher in
// Partition.fetchedBy. A fetcher starts when it is first needed, and runs until the broker stops.
type fetcherPool struct {
	env       *brokerEnv
	perBroker int32 // the value of num.replica.fetchers; guarded by reconciler.gate

	mu       task.Mutex // also guards Partition.fetchedBy; never held together with a fetcher's mu
	bySource map[source]*fetcher
	ordered  []*fetcher // the values of bySource and their fetchers for catching up, in the order of creation
}

func newFetcherPool(env *brokerEnv) *fetcherPool {
	fp := &fetcherPool{env: env, perBroker: env.config().NumReplicaFetchers, bySource: map[source]*fetcher{}}
	fp.mu.Init(env.rt, "replica.fetcherPool")
	return fp
}

// assign moves p to a fetcher for reg.Leader, or stops fetching if no other broker leads. Call it after p has
// taken its new role and leader epoch, so that p rejects late responses of the previous fetcher as stale.
func (fp *fetcherPool) assign(p *Partition, reg partition.Registration) {
	if fp.env.dial == nil {
		return
	}
	var next *fetcher
	if reg.Leader != meta.NoLeader && reg.Leader != fp.env.self {
		next = fp.fetcher(sourceOf(reg.Leader, p.key, fp.perBroker))
	}
	fp.mu.Lock()
	before := p.fetchedBy
	p.fetchedBy = next
	fp.mu.Unlock()
	if before != nil && before != next {
		before.drop(p)
	}
	if next != nil {
		next.add(p, reg.LeaderEpoch)
	}
}

// resize sets the number of fetchers per broker and redistributes the partitions. A fetcher that is left
// without partitions disconnects and idles.
func (fp *fetcherPool) resize(fetchers int32, partitions func() []*Partition) {
	if fetchers == fp.perBroker {
		return
	}
	fp.perBroker = fetchers
	for _, p := range partitions() {
		leader, epoch := p.Leader()
		fp.assign(p, partition.Registration{Leader: leader, LeaderEpoch: epoch})
	}
}

// fetcher returns the fetcher for s, starting it if necessary.
func (fp *fetcherPool) fetcher(s source) *fetcher {
	fp.mu.Lock()
	defer fp.mu.Unlock()
	f := fp.bySource[s]
	if f == nil {
		f, _ = newFetchers(fp.env, s)
		fp.bySource[s] = f
		for _, each := range []*fetcher{f, f.other} {
			fp.ordered = append(fp.ordered, each)
			fp.env.group.Go(each.source.String(), each.run)
		}
	}
	return f
}

// reexamine makes p's fetcher send p's state to the leader.
func (fp *fetcherPool) reexamine(p *Partition) {
	fp.mu.Lock()
	f := p.fetchedBy
	fp.mu.Unlock()
	if f != nil {
		f.reexamine(p.key)
	}
}

// wakeAll makes every fetcher read the metadata again.
func (fp *fetcherPool) wakeAll() {
	for _, f := range fp.all() {
		f.wake()
	}
}

// close aborts all requests in progress. The caller has stopped the fetchers' task group.
func (fp *fetcherPool) close() {
	for _, f := range fp.all() {
		f.close()
	}
}

func (fp *fetcherPool) all() []*fetcher {
	fp.mu.Lock()
	defer fp.mu.Unlock()
	return slices.Clone(fp.ordered)
}
