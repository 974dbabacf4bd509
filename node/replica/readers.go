package replica

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// readersPatience is how long a follower's committed records may stay unread before it takes its consumers to be gone.
const readersPatience = task.Timeout(time.Minute)

// followerReaders tracks whether consumers read from a follower (KIP-392). They can read only up to its high watermark,
// so such a follower asks the leader to respond as soon as that moves. This costs a further Fetch request for each
// write in a quiet cluster, which is why other followers wait for the next records instead (KAFKA-9731).
//
// A consumer's fetch session skips idle partitions, so the time since the last read says nothing. The readers are gone
// only if new records stay unread.
type followerReaders struct {
	// unreadSince is noReaders, allRead, or the clock.Instant of the first commit after the last read.
	unreadSince task.Int64
}

const (
	noReaders = 0
	allRead   = -1
)

// read records a consumer's read. It reports whether there were no readers before.
func (r *followerReaders) read() (first bool) {
	before := r.unreadSince.Load()
	if before != allRead {
		r.unreadSince.Store(allRead)
	}
	return before == noReaders
}

// committed records that the follower's high watermark is about to move.
func (r *followerReaders) committed(rt task.Runtime) {
	switch since := r.unreadSince.Load(); {
	case since == noReaders:
	case since == allRead:
		r.unreadSince.CompareAndSwap(since, max(int64(rt.Now()), 1))
	case rt.Now().Sub(clock.Instant(since)) > readersPatience.In(rt):
		r.unreadSince.CompareAndSwap(since, noReaders)
	}
}

func (r *followerReaders) any() bool { return r.unreadSince.Load() != noReaders }

// ReadAtFollower records that a consumer reads from p, which is a follower.
func (m *Manager) ReadAtFollower(p *Partition) {
	if p.readers.read() {
		m.fetchers.reexamine(p)
	}
}
