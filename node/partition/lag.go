package partition

import (
	"time"

	"seedlog/clock"
)

// FollowerLag returns how far the slowest followers are behind, in records and in time since they were
// caught up. A follower that has not fetched in this leader epoch has an unknown lag and is left out.
func (l *Leader) FollowerLag(leaderEnd int64, now clock.Instant) (records int64, behind time.Duration) {
	for _, f := range l.followers {
		if !f.known || f.endOffset >= leaderEnd {
			continue
		}
		records = max(records, leaderEnd-f.endOffset)
		if f.caughtUpAt != never {
			behind = max(behind, now.Sub(f.caughtUpAt))
		}
	}
	return records, behind
}
