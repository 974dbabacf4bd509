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
	// others names the topics beside the recorded ones that the service writes. It reads one of them if loops is set.
	others []string
	loops  bool
}

// noteTopic follows the topics of a run without faults. It takes a send's request, because a fetch may overtake the response.
func (r *rhythm) noteTopic(e moment.Event) {
	own := slices.Contains(r.others, e.Topic)
	switch {
	case e.Step == moment.Fetched && own:
		r.loops = true
	case e.Step == moment.Sending && !own && !slices.Contains(r.recorded, e.Topic):
		r.others = append(r.others, e.Topic)
	}
}

func (r *rhythm) note(e moment.Event, begun bool, now time.Time) {
	if len(r.recorded) > 0 {
		r.noteTopic(e)
	}
	switch {
	case e.Step == moment.Fetched:
		r.prompted = now
	case e.Step != moment.Stored:
	case len(r.recorded) > 0 && !slices.Contains(r.recorded, e.Topic):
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
// has no file or database. It has answered if each input record has its output; see audit.Answered. Otherwise it may be a filter, or may
// hold the rest in its memory.
func (r rhythm) quietPeriod(cfg Config, stateless, answered bool) time.Duration {
	recording := len(r.recorded) > 0
	endsEarly := cfg.MayEndEarly && stateless && answered
	least := longQuiet
	switch {
	case !recording && (!cfg.Checked || r.wroteAt.IsZero()):
		return 0
	case r.wroteAt.IsZero():
		return max(cfg.Wait, cfg.Settle)
	case cfg.Settle > 0:
		return cfg.Settle
	case cfg.WaitChosen && (recording || !stateless) && !endsEarly: // even a service that has answered may hold a second output back
		return cfg.Wait
	case recording && !answered && r.loops:
		return cfg.Wait
	case stateless && len(r.others) == 0:
		least = shortQuiet
	}
	return min(max(least, pauseFactor*r.longestPause), cfg.Wait)
}
