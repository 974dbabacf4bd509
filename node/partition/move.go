package partition

import "fmt"

// MoveStep is the next step in moving a replica to another log directory. In this file, "the log" is the
// replica's current log, and "the copy" is its future log in the target directory.
type MoveStep uint8

const (
	// MoveCopy appends more of the log to the copy.
	MoveCopy MoveStep = iota
	// MoveTruncate truncates the copy to Offset, where it diverges from the log.
	MoveTruncate
	// MoveRestart empties the copy and starts it at Offset. It is chosen if the copy is outside the log's offset
	// range, lacks the beginning of the log, or shares no leader epoch with it.
	MoveRestart
	// MoveRaise raises the copy's log start to Offset, to match the log's.
	MoveRaise
	// MoveAnnounce reports the target directory to the controller.
	MoveAnnounce
	// MoveAwait waits for the controller's response.
	MoveAwait
	// MoveSwap replaces the log with the copy.
	MoveSwap
)

func (s MoveStep) String() string {
	return [...]string{"copy", "truncate", "restart", "raise", "announce", "await", "swap"}[s]
}

// MoveDecision is a step and its offset, if it has one.
type MoveDecision struct {
	Step   MoveStep
	Offset int64
}

func (d MoveDecision) String() string {
	if d.Step == MoveTruncate || d.Step == MoveRestart || d.Step == MoveRaise {
		return fmt.Sprintf("%s %d", d.Step, d.Offset)
	}
	return d.Step.String()
}

// Copied is a snapshot of the future log.
type Copied struct {
	LogStart, LogEnd int64
	LatestEpoch      int32 // the epoch of the last batch, or -1
}

// Original is a snapshot of the source log. It must not be older than the Copied that it is compared with.
type Original struct {
	LogStart, LogEnd int64
	// Epoch is the source log's largest leader epoch at or below Copied.LatestEpoch, and EpochEnd is its end
	// offset. Both are -1 if there is none.
	Epoch    int32
	EpochEnd int64
}

// Move is the state of a replica's move to another log directory (KIP-113). The broker copies the log, and
// swaps the complete copy in. It reports the target directory to the controller before the swap (KIP-858).
// Otherwise, if the broker restarted without the target directory, the metadata would still name the source
// directory. The broker would create an empty log there for a replica that is in the ISR.
//
//	copying --caught up--> announced --assigned, and caught up--> swapped
//	   ^                      |
//	   \------- Abandon ------/
//
// The zero Move is a move that has just begun.
type Move struct {
	announced   bool
	stepped     bool
	previousEnd int64 // the source's log end at the previous call of Next
}

// Resumed returns a move that was announced to the controller before a restart.
func Resumed() Move { return Move{announced: true} }

// Announced reports whether the move has reached the step MoveAnnounce. From then on, the broker should report
// the target directory to the controller as the replica's directory.
func (m *Move) Announced() bool { return m.announced }

// Abandon cancels the move. It reports whether the target directory may have been reported to the controller.
func (m *Move) Abandon() (wasAnnounced bool) {
	was := m.announced
	*m = Move{}
	return was
}

// Next returns the next step. assigned is true if the metadata already has the replica in the target
// directory, or does not track directories.
func (m *Move) Next(log Original, copied Copied, epochs EpochCache, assigned bool) MoveDecision {
	d := Reconcile(log, copied, epochs)
	caughtUp := d.Step == MoveSwap || (m.stepped && d.Step == MoveCopy && copied.LogEnd >= m.previousEnd)
	m.stepped = true
	m.previousEnd = log.LogEnd
	switch {
	case !caughtUp:
		return d
	case !m.announced:
		m.announced = true
		return MoveDecision{Step: MoveAnnounce}
	case !assigned:
		return MoveDecision{Step: MoveAwait}
	}
	return MoveDecision{Step: MoveSwap}
}

// Reconcile returns the step that brings the copy closer to the log, or MoveSwap if they are equal. Like a
// follower, it detects divergence by leader epochs (KIP-101): the log may have been truncated and refilled
// since the previous step.
func Reconcile(log Original, copied Copied, epochs EpochCache) MoveDecision {
	switch {
	case copied.LogStart > log.LogStart, copied.LogEnd < log.LogStart:
		return MoveDecision{MoveRestart, log.LogStart}
	case copied.LatestEpoch >= 0 && log.Epoch < 0:
		return MoveDecision{MoveRestart, log.LogStart} // the log has none of the copy's epochs
	case copied.LatestEpoch >= 0 && (log.Epoch != copied.LatestEpoch || log.EpochEnd < copied.LogEnd):
		local := Replica{LogStart: copied.LogStart, LogEnd: copied.LogEnd}
		return MoveDecision{MoveTruncate, truncationOffset(local, Answer{DivergeEpoch: log.Epoch, DivergeEnd: log.EpochEnd}, epochs)}
	case copied.LogEnd > log.LogEnd:
		return MoveDecision{MoveTruncate, log.LogEnd}
	case copied.LogStart < log.LogStart:
		return MoveDecision{MoveRaise, log.LogStart}
	case copied.LogEnd < log.LogEnd:
		return MoveDecision{Step: MoveCopy}
	}
	return MoveDecision{Step: MoveSwap}
}

// CopyOrigin says which content of the log a copy was taken from. A repair, or a follower that fetches its log again, replaces
// records without changing any leader epoch, so [Reconcile] cannot notice it. For example, the copy has a key's value, and
// a repair then takes the records of a replica that has removed both the value and its expired tombstone. A copy that
// continued would bring the key back.
type CopyOrigin struct {
	Rewrites int64 // how often the log's records had been replaced in this process when the copy began
	Resumed  bool  // the copy began in an earlier process
}

// Outdated reports whether a copy that ends at copyEnd must begin again. Replicas may have removed tombstones and markers below
// expiredBelow. The log may have lost those of a resumed copy, in a repair just before a crash or while the copy's directory was offline.
func (o CopyOrigin) Outdated(copyEnd, rewrites, expiredBelow int64) bool {
	return rewrites != o.Rewrites || (o.Resumed && copyEnd < expiredBelow)
}

// Held describes a log for [Newer]. A crash during a move can leave a replica with two logs: one in the source
// directory and one in the target directory.
type Held struct {
	LatestEpoch      int32
	LogEnd, LogStart int64
	Assigned         bool // the metadata assigns the replica to this log's directory
	Damaged          bool // the log's contents are unknown
}

// Newer reports whether log a should be used rather than log b, when a crash during a move has left both. They
// were equal when the copy replaced the source, and only the one in use has changed since. Newer compares
// LatestEpoch, LogEnd, Assigned and LogStart, in that order.
func Newer(a, b Held) bool {
	switch {
	case a.Damaged || b.Damaged: // a damaged log may appear shorter than it was, so only Assigned counts
		return a.Assigned && !b.Assigned
	case a.LatestEpoch != b.LatestEpoch && min(a.LatestEpoch, b.LatestEpoch) >= 0: // compare the epochs only if both logs have one; an empty log may have none
		return a.LatestEpoch > b.LatestEpoch
	case a.LogEnd != b.LogEnd:
		return a.LogEnd > b.LogEnd
	case a.Assigned != b.Assigned: // checked before the log start, which may be higher in an incomplete copy
		return a.Assigned
	}
	return a.LogStart > b.LogStart
}
