package checker

import (
	"maps"
	"slices"
)

// Loss describes the committed records that one log lost for a permitted reason, such as a power loss or an
// unclean election. Its times are event numbers, which order the events of a run.
type Loss struct {
	// Offset is the log end offset just after the loss.
	Offset int64
	// First is when the first lost record was committed. All that was committed earlier is kept.
	First int64
	// At is the event at which the loss could first be observed. Last is the later of At and the event at which
	// the last lost record was committed. Last can exceed At because a replaced leader may go on committing for a
	// while.
	At, Last int64
	// Epoch is the first leader epoch after the loss, or 0 on a single broker.
	Epoch int32
}

// Losses are the losses of one log, or of several.
type Losses []Loss

// Overlap reports whether an operation that lasted over the events [from, to] may have written or read records
// that one of the losses removed.
func (ls Losses) Overlap(from, to int64) bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return from <= l.Last && to >= l.First })
}

// Between reports whether one of the losses may have taken effect during the events [from, to], so that a
// record committed at the start of that interval may be gone at its end.
func (ls Losses) Between(from, to int64) bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return from <= l.Last && to >= l.At })
}

// Ledger derives which committed records each permitted [Loss] removed, from the high watermarks that the
// replicas set. It does not report a loss of only uncommitted records, so the checks make no allowance for
// one. The zero value is empty.
type Ledger struct{ logs map[string]*logLedger }

type logLedger struct {
	commits []commit
	lost    []lostRange
}

// commit is a rise of the high watermark. A later loss may lower its offset.
type commit struct {
	offset, at int64
	epoch      int32
}

// lostRange is a permitted loss that removed the committed records in [Offset, end). The range may be empty.
type lostRange struct {
	Loss
	end int64
}

func (g *Ledger) log(name string) *logLedger {
	if g.logs == nil {
		g.logs = map[string]*logLedger{}
	}
	if g.logs[name] == nil {
		g.logs[name] = new(logLedger)
	}
	return g.logs[name]
}

// Committed records that a replica set its high watermark. epoch is the latest leader epoch in its log.
func (g *Ledger) Committed(log string, epoch int32, highWatermark, at int64) {
	l := g.log(log)
	c := commit{highWatermark, at, epoch}
	for i := range l.lost {
		if epoch < l.lost[i].Epoch {
			l.lost[i].take(&c)
		}
	}
	if n := len(l.commits); n == 0 || c.offset > l.commits[n-1].offset || epoch > l.commits[n-1].epoch {
		l.commits = append(l.commits, c)
	}
}

// Lost records a permitted loss that truncated the named log at offset. The last two arguments are the event
// number of the loss and the first leader epoch after it.
func (g *Ledger) Lost(log string, offset, at int64, epoch int32) {
	l := g.log(log)
	x := lostRange{Loss{Offset: offset, At: at, Last: at, Epoch: epoch}, offset}
	for i := range l.commits {
		if c := &l.commits[i]; c.at < at || c.epoch < epoch {
			x.take(c)
		}
	}
	l.lost = append(l.lost, x)
}

func (x *lostRange) take(c *commit) {
	if c.offset > x.end {
		if x.end == x.Offset {
			x.First = c.at
			x.At = max(x.At, c.at)
		}
		x.end = c.offset
		x.Last = max(x.Last, c.at)
	}
	c.offset = min(c.offset, x.Offset)
}

// Logs lists the logs that have had a commit or a loss.
func (g *Ledger) Logs() []string { return slices.Sorted(maps.Keys(g.logs)) }

// Of returns the losses that took committed records from a log.
func (g *Ledger) Of(log string) (losses Losses) {
	if l := g.logs[log]; l != nil {
		for _, x := range l.lost {
			if x.end > x.Offset {
				losses = append(losses, x.Loss)
			}
		}
	}
	return losses
}
