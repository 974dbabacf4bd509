package effort

// This file bounds the requests to the object store that repeat an earlier one. store.go bounds the uploads of new objects.

import (
	"slices"
	"strings"
	"time"

	"seedlog/checker/remote"
	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/scenarios/harness"
	"seedlog/sim/simstore"
)

const (
	// burst is how often a node may repeat a request at once, as when it reads an object again to rule out a damaged transfer.
	burst = 8
	// perPeriod is how often it may repeat a request in each period, because several tasks may need the same object.
	perPeriod = 3
	// parallel is how many tasks may read the bucket's owner before the first of them sends its own request.
	parallel = 8
)

// ownerKey names the object that a node reads before it changes or trusts another.
const ownerKey = "owner"

// onDemandTasks read what a client or an operator has asked for, so their requests are no background work.
var onDemandTasks = []string{"remote read", "restore", "salvage"}

type request struct {
	op  simstore.Op
	key string
}

// circumstances changes whenever a node has a reason to send a request again.
type circumstances struct {
	images, storeFaults, objectChanges, otherRequests int64
}

// repeats counts one request of a process under unchanged circumstances.
type repeats struct {
	circumstances
	since clock.Instant
	count int64
}

// add counts a request, and reports whether it is within the bound. Each repetition may take `each` requests, as a listing with several pages does.
// A period of 0 means that no routine work repeats the request.
func (x *repeats) add(c circumstances, now clock.Instant, period time.Duration, each int64) bool {
	if x.count == 0 || x.circumstances != c {
		*x = repeats{circumstances: c, since: now}
	}
	x.count++
	if period == 0 {
		return x.count <= 1+tolerated
	}
	return x.count <= each*(burst+perPeriod*int64(now.Sub(x.since)/period))
}

// period returns the interval of the routine work that may repeat a request. listed is the number of keys that a listing returns.
func (q request) period(c *config.Config, listed int) time.Duration {
	ms := min(c.Tiering.TaskIntervalMs, c.ObjectStore().BackupIntervalMs, c.Tiering.SweepIntervalMs)
	switch {
	case q.op == simstore.OpDelete:
		return 0
	case listed > 0 && (q.key == "topics/" || q.key == "records/packs/"): // these grow with the whole cluster's data
		ms = c.Tiering.SweepIntervalMs
	case q.op == simstore.OpPut:
		ms = c.ObjectStore().BackupIntervalMs
	case strings.HasSuffix(q.key, "/"+remote.ManifestKind): // a follower with a growing log reads it whenever local retention waits for an upload
		ms = min(ms, c.RetentionCheckMs)
	}
	return time.Duration(min(ms, 1<<40)) * time.Millisecond
}

// bounded reports whether this file has a bound for the request. It leaves out the probes of the store's conditions, the
// uploads of tiered partitions, and reads of segments, whose ranges share a key.
func (q request) bounded() bool {
	_, kind, tiered := remote.ParseKey(q.key)
	if tiered && (q.op == simstore.OpPut || (q.op == simstore.OpGet && kind == remote.SegmentKind)) {
		return false
	}
	return !strings.HasPrefix(q.key, "probe/")
}

func (w *Watcher) watchRequests() {
	changes := map[string]int64{}
	w.r.World.Store.Watch(func(c simstore.Change) {
		if !c.Deleted { // a deletion is no reason for another
			changes[c.Key]++
		}
	})
	w.r.World.Store.OnCall(func(machine string, op simstore.Op, key string) {
		if s := w.r.ServerNamed(machine); s != nil {
			w.requested(s, request{op, key}, changes[key])
		}
	})
}

func (w *Watcher) requested(s *harness.Server, q request, objectChanges int64) {
	p := w.process(s)
	c := circumstances{images: int64(len(p.images)), storeFaults: w.storeEffects()}
	if q.key == ownerKey {
		c.otherRequests = p.otherRequests
	} else {
		p.otherRequests++
	}
	if len(p.images) == 0 || !q.bounded() || slices.Contains(onDemandTasks, w.r.World.Sched.Current().Name()) {
		return
	}
	if q.op != simstore.OpPut {
		c.objectChanges = objectChanges
	}
	each, listed := int64(1), 0
	if store := w.r.World.Store; q.op == simstore.OpList {
		listed = len(store.Keys(q.key))
		p.mostKeys = max(p.mostKeys, listed)
		each += int64(p.mostKeys / store.Config.PageSize)
	} else if q.key == ownerKey {
		each = parallel
	}

	x := p.requests[q]
	period := q.period(s.SettingsIn(p.images[len(p.images)-1]), listed)
	now := w.r.World.Now()
	ok := x.add(c, now, period, each)
	p.requests[q] = x
	w.require(ok, s.Name, "has sent %d requests to %v %s in %v, although nothing has changed or failed", x.count, q.op, q.key, now.Sub(x.since))
}

// storeEffects counts how often a fault of the store has hit a request.
func (w *Watcher) storeEffects() (n int64) {
	for _, f := range simstore.Faults() {
		n += w.r.World.Store.Effects(f)
	}
	return n
}
