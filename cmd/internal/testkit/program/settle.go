package program

// An expectation says when the outputs are complete. A check and a run without faults have no such measure, and a commit
// does not prove it either: the records may wait in an outbox, in a window or in a topic of the service's own. Such a
// service has finished when its input is consumed and its outputs have been quiet for a while.

import (
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/moment"
)

const (
	// shortQuiet is for a service that has nowhere to keep a committed record, and longQuiet for any other.
	shortQuiet, longQuiet = 3 * time.Second, 15 * time.Second
	// pauseFactor multiplies the longest pause before an output, because the next pause may be longer.
	pauseFactor = 2
	// settleTimeout, or twice Config.Wait, is how long outputs may go on after the input is consumed.
	settleTimeout = 3 * time.Minute
	// shutdownReserve is the last part of Config.Timeout, in which a check no longer waits for quiet outputs.
	shutdownReserve = 35 * time.Second
)

// rhythm follows the outputs whose end no expectation can tell.
type rhythm struct {
	// If recorded names topics, only those count. Otherwise all do, apart from the expected ones and heartbeats.
	recorded, expected []string

	// idleSends counts the sends to each topic before the input.
	idleSends map[string]int
	// prompted is the last time at which the service got work or wrote an output.
	prompted, wroteAt time.Time
	longestPause      time.Duration
	writesOthers      bool // than the recorded topics
}

func (r *rhythm) note(e moment.Event, begun bool, now time.Time) {
	switch {
	case e.Step == moment.Fetched:
		r.prompted = now
	case e.Step != moment.Stored:
	case len(r.recorded) > 0 && !slices.Contains(r.recorded, e.Topic):
		r.writesOthers = true
	case len(r.recorded) == 0 && !begun:
		r.idleSends[e.Topic]++
	case len(r.recorded) == 0 && (slices.Contains(r.expected, e.Topic) || r.idleSends[e.Topic] > 1):
	default:
		r.longestPause = max(r.longestPause, now.Sub(r.prompted))
		r.prompted = now
		r.wroteAt = now
	}
}

// quietPeriod returns how long the outputs must be quiet. A service is stateless if it has committed all of its input, and
// has no file or database.
func (r rhythm) quietPeriod(cfg Config, stateless bool) time.Duration {
	recording := len(r.recorded) > 0
	switch {
	case !recording && (!cfg.Checked || r.wroteAt.IsZero()):
		return 0
	case recording && (cfg.WaitChosen || r.wroteAt.IsZero()):
		return cfg.Wait
	case stateless && !r.writesOthers:
		return min(max(shortQuiet, pauseFactor*r.longestPause), cfg.Wait)
	case cfg.WaitChosen:
		return cfg.Wait
	}
	return min(max(longQuiet, pauseFactor*r.longestPause), cfg.Wait)
}
