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

// fetcherPool owns the fetchers. It assigns a fetcher to each follower replica, and stores that fetcher in
// Partition.fetchedBy. A fetcher starts when it is first needed, and runs until the broker stops.
type fetcherPool struct {
	env       *brokerEnv
	perBroker int32 // see config.Config.ReplicaFetchers; guarded by reconciler.gate

	mu       task.Mutex // also guards Partition.fetchedBy; never held together with a fetcher's mu
	bySource map[source]*fetcher
	// dealt counts the partitions that have been dealt to each broker's fetchers.
	dealt   map[int32]uint32
	ordered []*fetcher // the values of bySource and their fetchers for catching up, in the order of creation
}

func newFetcherPool(env *brokerEnv) *fetcherPool {
	fp := &fetcherPool{env: env, perBroker: 1, bySource: map[source]*fetcher{}, dealt: map[int32]uint32{}}
	fp.mu.Init(env.rt, "replica.fetcherPool")
	return fp
}

// assign moves p to a fetcher for reg.Leader, or stops fetching if no other broker leads. Call it after p has
// taken its new role and leader epoch, so that p rejects late responses of the previous fetcher as stale.
func (fp *fetcherPool) assign(p *Partition, reg partition.Registration) { fp.deal(p, reg, true) }

// deal gives p to the leader's fetcher whose turn it is. If keep is set, p stays with a fetcher that is already for that leader.
//
// Taking turns spreads a topic evenly. A hash of the partition would not: with three brokers, a leader has every third
// partition, and those would use only four of twelve fetchers.
func (fp *fetcherPool) deal(p *Partition, reg partition.Registration, keep bool) {
	if fp.env.dial == nil {
		return
	}
	fp.mu.Lock()
	before := p.fetchedBy
	var next *fetcher
	switch {
	case reg.Leader == meta.NoLeader || reg.Leader == fp.env.self:
	case keep && before != nil && before.source.broker == reg.Leader:
		next = before
	default:
		next = fp.fetcher(source{broker: reg.Leader, index: int32(fp.dealt[reg.Leader] % uint32(fp.perBroker))})
		fp.dealt[reg.Leader]++
	}
	p.fetchedBy = next
	fp.mu.Unlock()
	if before != nil && before != next {
		before.drop(p)
	}
	if next != nil {
		next.add(p, reg.LeaderEpoch)
	}
}

// resize fits the number of fetchers per broker to the settings and the cluster, and redistributes the partitions. A
// fetcher that is left without partitions disconnects and idles.
//
// Fenced brokers count too, so that a failure or a restart moves no partition between fetchers.
func (fp *fetcherPool) resize(image *meta.Image, partitions func() []*Partition) {
	brokers := 0
	for range image.Brokers() {
		brokers++
	}
	fetchers := fp.env.config().ReplicaFetchers(task.Cores(fp.env.rt), brokers)
	if fetchers == fp.perBroker {
		return
	}
	fp.perBroker = fetchers
	fp.env.emit(fetchersResized{perBroker: fetchers})
	for _, p := range partitions() {
		leader, epoch := p.Leader()
		fp.deal(p, partition.Registration{Leader: leader, LeaderEpoch: epoch}, false)
	}
}

// fetcher returns the fetcher for s, starting it if necessary. The caller holds mu.
func (fp *fetcherPool) fetcher(s source) *fetcher {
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
