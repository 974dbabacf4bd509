package console

import (
	"context"
	"slices"
	"time"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/timeline"
)

// lanesSpan is how far back the timeline's chart reaches. The table below it lists older events too.
const lanesSpan = 5 * time.Minute

// checkWait is how long a page that does not reload itself waits for the check that its visit has requested.
const checkWait = 2 * time.Second

type timelinePage struct {
	CheckedAt  time.Time
	NotChecked []string
	Findings   paged[timeline.Finding]
	Events     paged[timeline.Event]
	Lanes      []*lane
	Times      []time.Time
}

// lane draws the events of one kind.
type lane struct {
	Name  string
	Kind  timeline.Kind
	Marks []mark
}

type mark struct{ Place, Text string }

func timelineLoader(source *timeline.Timeline) loader {
	return func(ctx context.Context, p *page) (any, error) {
		if source == nil {
			return nil, notFound("Only the console of seedlog dev --chaos has a timeline.")
		}
		s := source.Snapshot()
		ctx, cancel := context.WithTimeout(ctx, checkWait)
		defer cancel()
		for !p.Live && s.CheckedAt.Before(p.Now) && backoff.Sleep(ctx, checkWait/20) {
			s = source.Snapshot()
		}
		out := timelinePage{CheckedAt: s.CheckedAt, NotChecked: s.NotChecked, Findings: paginate(p, "findings", s.Findings)}
		out.drawLanes(s.Events, time.Now())
		slices.Reverse(s.Events)
		out.Events = paginate(p, "page", s.Events)
		return out, nil
	}
}

func (t *timelinePage) drawLanes(events []timeline.Event, now time.Time) {
	recent := slices.DeleteFunc(slices.Clone(events), func(e timeline.Event) bool { return now.Sub(e.At) > lanesSpan })
	axis := newTimeAxis(now, now)
	if len(recent) > 0 {
		axis = newTimeAxis(recent[0].At, now)
	}
	t.Times = axis.labels()
	t.Lanes = []*lane{{Name: "Faults", Kind: timeline.Fault}, {Name: "Leader changes", Kind: timeline.LeaderChange}}
	for _, l := range t.Lanes {
		for _, e := range recent {
			if e.Kind == l.Kind {
				l.Marks = append(l.Marks, mark{percent(int64(e.At.Sub(axis.from)), int64(axis.length)), e.Text})
			}
		}
	}
}
