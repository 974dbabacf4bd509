package runpage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"seedlog/sim/timeline"
)

// DefaultZoom is the default length of the period that the page shows in close-up.
const DefaultZoom = 2 * time.Second

const (
	// The close-up has two charts. The second zooms in on the end of the first by this factor.
	magnification = 20
	maxEntries    = 100
)

// Zoom selects the period of the close-up. By default it ends at the violation.
type Zoom struct{ Length, End time.Duration }

// closeUp shows a short period in two charts, and lists its entries.
type closeUp struct {
	Title   string
	Charts  []*chart
	Entries []timeline.Entry
	Omitted int
}

// closeUp builds the page's close-up of a partition. It returns nil if the run passed and p.Zoom.End is not
// set.
func (p Page) closeUp(partition string, entries []timeline.Entry) *closeUp {
	end := p.End
	what := "the violation"
	cited := slices.IndexFunc(entries, func(e timeline.Entry) bool { return e.Cited })
	switch {
	case p.Zoom.End > 0:
		end = min(p.Zoom.End, p.End)
		what = fmt.Sprintf("%.3f s", end.Seconds())
	case p.Violation == "":
		return nil
	case cited >= 0 && p.Healed > 0:
		// The violation was found after the faults had ended, possibly long after its cause. So zoom in on the client
		// operation that the violation's message refers to.
		end = entries[cited].At
		what = "the affected operation"
	}
	length := cmp.Or(p.Zoom.Length, DefaultZoom)
	c := &closeUp{Title: fmt.Sprintf("The %v before %s", length, what)}
	for _, d := range []time.Duration{length, length / magnification} {
		c.Charts = append(c.Charts, draw(p.Timeline, partition, entries, max(0, end-d), end))
	}
	c.Entries = slices.DeleteFunc(slices.Clone(entries), func(e timeline.Entry) bool { return e.At < end-length || e.At > end })
	c.Omitted = max(0, len(c.Entries)-maxEntries)
	c.Entries = c.Entries[c.Omitted:]
	return c
}
