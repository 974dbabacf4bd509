package replica

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// newsPauseMin is how long a follower's fetch may wait right after a change of the metadata.
const newsPauseMin = 5 * time.Millisecond

// FollowerNews ends the waiting fetches of followers when this broker begins to lead a partition, or a partition gets
// a new follower.
//
// A follower can add a partition only to its next fetch. While the current one waits for other partitions, the new
// partition commits nothing, for up to replica.fetch.wait.max.ms. Ending that fetch once is not enough, because the
// follower may read the metadata later than the leader. So after such news, a fetch waits only for as long as the news
// is old. The waits double, and reach their usual length after about seven empty fetches.
type FollowerNews struct {
	// Changed is checked after each piece of news.
	Changed Watchers
	at      task.Int64
}

// At returns the time of the last news, or 0 if there has been none.
func (n *FollowerNews) At() clock.Instant { return clock.Instant(n.at.Load()) }

// WaitUntil returns when a follower's fetch that arrived at the given time must be answered at the latest.
func (n *FollowerNews) WaitUntil(received clock.Instant) clock.Instant {
	switch at := n.At(); {
	case at == 0:
		return clock.Never
	case at > received:
		return received
	default:
		return received.Add(max(received.Sub(at), newsPauseMin))
	}
}

func (n *FollowerNews) publish(now clock.Instant, purgatory *Purgatory) {
	n.at.Store(int64(now))
	purgatory.Check(&n.Changed)
}
