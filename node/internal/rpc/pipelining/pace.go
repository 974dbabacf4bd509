package pipelining

import (
	"time"

	"seedlog/clock"
)

// Pace is how long a follower takes for its next acknowledgement, averaged over time. An idle follower counts with 0.
// It covers all partitions of one fetch session, pipelined or not, because they share the link.
//
// The lag cannot tell how fast a follower is. If two followers have saturated links, the slightly faster one stays near the log
// end, and the other has the whole backlog. But both are busy with long responses, so their paces are similar. A follower that is
// three times as fast needs a third of the time for the same records, and is idle for two thirds, so its pace is a ninth.
type Pace struct {
	mean time.Duration
	// since is when the follower last advanced, or began or ceased to lack records.
	since          clock.Instant
	busy, advanced bool
}

// Mean returns the pace.
func (p *Pace) Mean() time.Duration { return p.mean }

// Advanced records a request with new offsets.
func (p *Pace) Advanced() { p.advanced = true }

// Read records whether the follower lacks records after a read of the logs. The mean covers about the given period.
func (p *Pace) Read(lacks bool, now clock.Instant, period time.Duration) {
	stillWaits := p.busy && lacks && !p.advanced
	p.advanced = false
	if stillWaits {
		return
	}

	if elapsed := now.Sub(p.since); elapsed > 0 {
		sample := time.Duration(0)
		if p.busy {
			sample = elapsed
		}
		p.mean += (sample - p.mean) / (1 + period/elapsed)
		p.since = now
	}
	p.busy = lacks
}
