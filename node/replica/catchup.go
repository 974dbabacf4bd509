package replica

import (
	"slices"

	"seedlog/clock"
)

// Each source has two fetchers, each with its own connection. One has the replicas that commits wait for. The other has
// those that are catching up, and is connected only while there are any. Their large responses take many round trips,
// and each old segment costs a roll, so in one response they would delay the acks=all writes of the others.
//
// A replica moves in two steps. Its fetcher adds it to the other one, and goes on fetching it. The other fetcher
// removes it from the first when it requests it. A plain fetcher can do that only once its waiting request has ended,
// and commits must not wait for that.

// newFetchers returns the two fetchers of a source.
func newFetchers(env *brokerEnv, s source) (inSync, catchUp *fetcher) {
	inSync = newFetcher(env, s)
	s.catchUp = true
	catchUp = newFetcher(env, s)
	inSync.other, catchUp.other = catchUp, inSync
	catchUp.mu = inSync.mu
	return inSync, catchUp
}

// belongsToOther reports whether the replica should move to the source's other fetcher.
func (f *fetcher) belongsToOther(x *followedPartition, now clock.Instant) bool {
	behind := x.p.behind()
	if f.source.catchUp {
		caughtUp := x.answered && !behind
		return caughtUp || x.p.inISR()
	}
	return behind && now >= x.awaitedUntil && !x.p.inISR()
}

// aboutToJoin reports whether a replica that has reached the leader's high watermark waits to join the ISR. Usually it has
// been catching up. If the leader keeps it out, it goes on waiting for as long as it gets new records and keeps up. Otherwise it would
// return to the queue of large responses whenever it is a few records behind, and take that much longer when the ISR needs it.
//
// Any other replica may have left the ISR and be far behind, because the response is older than a pause of this broker.
func (f *fetcher) aboutToJoin(x *followedPartition, now clock.Instant) bool {
	return f.source.catchUp || (now < x.awaitedUntil && !x.p.inISR())
}

// handOver is the first step of a move.
func (f *fetcher) handOver(x *followedPartition) {
	x.leaving = true
	next := &followedPartition{f: f.other, p: x.p, epoch: x.epoch, replaces: x, replicaProgress: x.replicaProgress}

	f.mu.Lock()
	if f.parts[x.p.key] == x { // otherwise the replica has been dropped, or has a new leader epoch
		f.other.put(x.p.key, next)
	}
	f.mu.Unlock()
	f.other.changed.Raise()
}

// takeOver is the second step of a move.
func (f *fetcher) takeOver(x *followedPartition) {
	f.mu.Lock()
	if f.other.parts[x.p.key] == x.replaces {
		f.other.put(x.p.key, nil)
	}
	f.mu.Unlock()
	f.other.changed.Raise()
	x.replaces = nil
}

// inISR reports whether the newest metadata has this replica in the ISR.
func (p *Partition) inISR() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.reg.ISR, p.env.self)
}
