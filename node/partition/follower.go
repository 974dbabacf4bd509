package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Replica holds the offsets and the latest leader epoch of a follower's log at one moment.
type Replica struct {
	LogStart      int64
	LogEnd        int64
	HighWatermark int64
	LastEpoch     int32 // the latest leader epoch of the log
}

// EpochCache is the follower's leader-epoch cache.
type EpochCache interface {
	// EndOffsetForEpoch returns the largest known epoch at or below e, and that epoch's end offset. It returns
	// (-1, -1) if there is no such epoch.
	EndOffsetForEpoch(e int32) (epoch int32, end int64)
}

// Answer is one partition's part of the leader's Fetch response.
type Answer struct {
	Code          int16
	HighWatermark int64
	LogStart      int64
	// Diverges is set if the follower's log diverges from the leader's. DivergeEpoch is then the leader's largest
	// epoch at or below the follower's last one, and DivergeEnd its end offset.
	Diverges     bool
	DivergeEpoch int32
	DivergeEnd   int64
	// LeaderEpoch is the epoch in which the follower sent the request.
	LeaderEpoch int32
	// ChecksStart is set if the leader checks for divergence even at its log start. Kafka and earlier releases do not.
	ChecksStart bool
}

// ChecksStartTag is the empty field of a partition in a Fetch response that sets Answer.ChecksStart.
//
// Deprecated: the broker takes the number from its own table.
const ChecksStartTag = 10000

// Step is what a follower does next.
type Step uint8

const (
	// Append appends the response's batches, if any, and adopts its HighWatermark and LogStart.
	Append Step = iota
	// Truncate truncates the log to Offset and fetches again, ignoring the rest of the response.
	Truncate
	// RestartAt replaces the log with an empty one that starts at Offset.
	RestartAt
	// AskOffsets queries the leader's log start and end, because the fetch offset is out of range.
	AskOffsets
	// RetryLater fetches again after a back-off.
	RetryLater
	// AwaitMetadata stops fetching until the metadata changes, because the follower's leader epoch is stale.
	AwaitMetadata
	// AskAgain fetches again at once.
	AskAgain
)

func (s Step) String() string {
	return [...]string{"append", "truncate", "restart-at", "ask-offsets", "retry-later", "await-metadata", "ask-again"}[s]
}

// Decision is a step and, for Truncate and RestartAt, its offset.
type Decision struct {
	Step   Step
	Offset int64
}

func (d Decision) String() string {
	if d.Step == Truncate || d.Step == RestartAt {
		return fmt.Sprintf("%s %d", d.Step, d.Offset)
	}
	return d.Step.String()
}

// AfterAnswer decides what a follower does with a fetch response. Divergence is handled before any records or
// offsets are accepted: the leader's high watermark applies only to a prefix of the leader's log.
func AfterAnswer(local Replica, a Answer, epochs EpochCache) Decision {
	uncommittedOldTail := local.HighWatermark < local.LogEnd && local.LastEpoch < a.LeaderEpoch
	switch {
	case a.Code == kerr.OffsetOutOfRange.Code:
		return Decision{Step: AskOffsets}
	case a.Code == kerr.FencedLeaderEpoch.Code:
		return Decision{Step: AwaitMetadata}
	case a.Code != 0:
		return Decision{Step: RetryLater}
	case a.Diverges:
		at := truncationOffset(local, a, epochs)
		unconfirmable := at < a.LogStart || (at == a.LogStart && !a.ChecksStart)
		if a.LogStart > 0 && unconfirmable {
			// Discard the whole log. The leader has deleted the offsets that a truncation would keep, and so cannot
			// confirm them.
			return Decision{Step: RestartAt, Offset: a.LogStart}
		}
		return Decision{Step: Truncate, Offset: at}
	case uncommittedOldTail && local.LogEnd <= a.LogStart && !a.ChecksStart:
		// The log ends with an earlier leader's records that may never have been committed. The leader has deleted
		// those offsets, so it cannot confirm them. Discard the log along with its producer state. Otherwise a
		// producer's retry could be acknowledged as a duplicate of a record that nobody could ever read.
		return Decision{Step: RestartAt, Offset: a.LogStart}
	}
	return Decision{Step: Append}
}

// truncationOffset returns the offset to which a diverged follower truncates (KIP-101, KIP-279). If the
// follower's log lacks a.DivergeEpoch, it truncates to the end of its latest earlier epoch, and the next
// response may require another truncation.
func truncationOffset(local Replica, a Answer, epochs EpochCache) int64 {
	epoch, end := epochs.EndOffsetForEpoch(a.DivergeEpoch)
	switch {
	case epoch < 0:
		return min(a.DivergeEnd, local.LogEnd)
	case epoch != a.DivergeEpoch:
		return min(end, local.LogEnd)
	}
	return min(end, a.DivergeEnd, local.LogEnd)
}

// AfterOffsets decides what a follower does after OFFSET_OUT_OF_RANGE, given the leader's log start and end. A
// follower that is too far behind restarts at the leader's start. One that is ahead truncates to the leader's
// end.
func AfterOffsets(local Replica, leaderStart, leaderEnd int64) Decision {
	switch {
	case leaderStart > local.LogEnd:
		return Decision{RestartAt, leaderStart}
	case leaderEnd < local.LogEnd:
		return Decision{Truncate, leaderEnd}
	}
	return Decision{Step: AskAgain}
}

// AfterMisfit decides what a follower does with fetched batches that do not begin at its log end. The first
// batch covers the offsets [first, last]. After DeleteRecords, the leader's log may start inside that batch,
// and so the follower's log may end inside it. If the follower's log is also empty, or holds only deleted
// records, the log restarts at offset `first`. Otherwise the follower retries later.
func AfterMisfit(local Replica, leaderStart, first, last int64) Decision {
	nothing := local.LogEnd == local.LogStart || local.LogEnd <= leaderStart
	if nothing && first < local.LogEnd && local.LogEnd <= last {
		return Decision{RestartAt, first}
	}
	return Decision{Step: RetryLater}
}

// FollowerHighWatermark returns a follower's high watermark after a response without divergence: the leader's,
// capped at the follower's log end. It never decreases.
func FollowerHighWatermark(local Replica, leaderHW int64) int64 {
	return max(local.HighWatermark, min(leaderHW, local.LogEnd))
}
