package runpage

import (
	"fmt"
	"math"
	"strings"
	"time"

	"seedlog/sim/timeline"
)

// The geometry of a chart in SVG units. page.html uses the same numbers.
const (
	plotLeft, plotWidth    = 90, 1000
	axisHeight, laneGap    = 36, 6
	nodeHeight, thinHeight = 100, 34
	curveTop, curveBottom  = 24, 80
	charWidth              = 6
)

// chart shows one partition during a period.
type chart struct {
	Partition string
	From, To  time.Duration
	Height    int
	Ticks     []mark
	Lanes     []*lane
	// Violation is the x position of the moment at which the run failed, or 0 if that is not in the chart.
	Violation int
	// Low and High are the log offsets at the bottom and top of each lane (a horizontal band of the chart).
	Low, High int64
}

type lane struct {
	Name                  string
	Y, Height             int
	States, Terms, Marks  []mark
	LogEnd, HighWatermark string // the SVG path data of the curves of these two offsets
	Final                 *timeline.Replica
	labelEnd              int
}

// mark is a moment or a period of time that is drawn on the chart. Label is its visible text, and Text is its
// tooltip.
type mark struct {
	X, Y, Width        int
	Class, Label, Text string
}

func draw(t *timeline.Timeline, partition string, entries []timeline.Entry, from, to time.Duration) *chart {
	c := &chart{Partition: partition, From: from, To: max(to, from+1), Height: axisHeight, Low: math.MaxInt64}
	if t.Violation != "" && t.End <= c.To {
		c.Violation = c.x(t.End)
	}
	c.addTicks()
	for _, n := range t.Nodes {
		periods(c, n.Replicas[partition], func(_, _ int, r timeline.Replica) {
			if r.Open {
				c.Low, c.High = min(c.Low, r.HighWatermark), max(c.High, r.LogEnd)
			}
		})
	}
	lanes := map[string]*lane{"": c.addLane("faults", thinHeight)}
	for _, n := range t.Nodes {
		lanes[n.Name] = c.addNode(n)
	}
	clients := c.addLane("clients", thinHeight)
	for _, e := range entries {
		l := lanes[e.Actor]
		if l == nil {
			l = clients
		}
		if c.From <= e.At && e.At <= c.To {
			l.addMark(c.x(e.At), e)
		}
	}
	return c
}

func (c *chart) x(at time.Duration) int {
	return plotLeft + int(plotWidth*(min(max(at, c.From), c.To)-c.From)/(c.To-c.From))
}

func (c *chart) y(offset int64) int {
	return curveBottom - int((curveBottom-curveTop)*float64(offset-c.Low)/float64(max(1, c.High-c.Low)))
}

// addTicks labels the axis in steps of 1, 2 or 5 times a power of ten.
func (c *chart) addTicks() {
	step := time.Microsecond
	for i := 0; (c.To-c.From)/step > 12; i++ {
		step = step * []time.Duration{4, 5, 4}[i%3] / 2
	}
	for at := (c.From + step - 1).Truncate(step); at <= c.To; at += step {
		c.Ticks = append(c.Ticks, mark{X: c.x(at), Label: fmt.Sprintf("%.9g s", at.Seconds())})
	}
}

func (c *chart) addLane(name string, height int) *lane {
	l := &lane{Name: name, Y: c.Height, Height: height}
	c.Lanes = append(c.Lanes, l)
	c.Height += height + laneGap
	return l
}

// periods calls fn for each value that the series has within the chart's time range. It passes the x positions
// at which that value begins and ends.
func periods[V comparable](c *chart, series *timeline.Series[V], fn func(left, right int, v V)) {
	if series == nil {
		return
	}
	for i, s := range *series {
		until := c.To
		if i+1 < len(*series) {
			until = (*series)[i+1].At
		}
		if s.At <= c.To && until >= c.From {
			fn(c.x(s.At), c.x(until), s.Value)
		}
	}
}

func period(left, right int, class, text string) mark {
	m := mark{X: left, Width: max(1, right-left), Class: class, Text: text}
	if m.Width > charWidth*len(text) {
		m.Label = text
	}
	return m
}

func (c *chart) addNode(n *timeline.Node) *lane {
	replica := n.Replicas[c.Partition]
	height := nodeHeight
	if replica == nil {
		height = thinHeight
	}
	l := c.addLane(n.Name, height)
	periods(c, &n.States, func(left, right int, s timeline.State) {
		if s != timeline.Running {
			l.States = append(l.States, period(left, right, string(s), string(s)))
		}
	})
	var ends, watermarks strings.Builder
	var last timeline.Replica
	periods(c, replica, func(left, right int, r timeline.Replica) {
		if r.Open {
			move := "M"
			if last.Open {
				move = "L"
			}
			fmt.Fprintf(&ends, "%s%d %dH%d", move, left, c.y(r.LogEnd), right)
			fmt.Fprintf(&watermarks, "%s%d %dH%d", move, left, c.y(r.HighWatermark), right)
			l.Final = &r
		}
		if r.Leader {
			if k := len(l.Terms) - 1; last.Leader && last.LeaderEpoch == r.LeaderEpoch {
				left = l.Terms[k].X
				l.Terms = l.Terms[:k]
			}
			l.Terms = append(l.Terms, period(left, right, "leader", fmt.Sprintf("leader, epoch %d", r.LeaderEpoch)))
		}
		last = r
	})
	l.LogEnd = ends.String()
	l.HighWatermark = watermarks.String()
	return l
}

func (l *lane) addMark(x int, e timeline.Entry) {
	m := mark{X: x, Y: l.Height - 8, Class: string(e.Kind), Text: e.String()}
	switch {
	case x < l.labelEnd:
	case e.Actor == "":
		m.Label = strings.TrimPrefix(e.Text, "inject ")
	case e.Cited:
		m.Label = "affected operation"
	case strings.HasPrefix(e.Text, "log-truncated"):
		m.Label = "truncated"
	}
	if m.Label != "" {
		l.labelEnd = x + charWidth*(len(m.Label)+1)
	}
	l.Marks = append(l.Marks, m)
}
