// Package runpage draws a simulated run as one HTML page that loads nothing else.
package runpage

import (
	"cmp"
	_ "embed"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/sim/timeline"
)

//go:embed page.html
var source string

// Page holds the data of the simulated run that [Page.Write] renders.
type Page struct {
	Title string
	// Report is the run's report as text.
	Report string
	*timeline.Timeline
	Zoom Zoom
}

// Write renders the page as HTML to w.
func (p Page) Write(w io.Writer) error {
	t, err := template.New("page").Parse(source)
	if err != nil {
		return err
	}
	view := struct {
		Page
		Headline     string
		Main, Others []*chart
		Short, All   []timeline.Entry
		CloseUp      *closeUp
	}{Page: p, All: p.About(p.Subject())}
	view.Headline, _, _ = strings.Cut(p.Violation, "\n")
	view.Short, _ = p.Excerpt()
	partitions := p.partitions()
	start, _ := span(view.All)
	view.Main = []*chart{draw(p.Timeline, partitions[0], view.All, start, p.End)}
	if from, to := span(view.Short); to > from && to-from < (p.End-start)/3 {
		margin := (to - from) / 8
		view.Main = append(view.Main, draw(p.Timeline, partitions[0], view.All, max(0, from-margin), min(p.End, to+margin)))
	}
	view.CloseUp = p.closeUp(partitions[0], view.All)
	for _, name := range partitions[1:] {
		view.Others = append(view.Others, draw(p.Timeline, name, p.About(name), start, p.End))
	}
	return t.Execute(w, view)
}

func span(entries []timeline.Entry) (from, to time.Duration) {
	if len(entries) == 0 {
		return 0, 0
	}
	return entries[0].At, entries[len(entries)-1].At
}

// partitions returns the names of the run's partitions. The partition in which an invariant was violated comes
// first; if there is none, the partition with the most replica changes does. The others are sorted. For a run
// without partitions it returns one empty name.
func (p Page) partitions() []string {
	changes := make(map[string]int)
	for _, n := range p.Nodes {
		for name, series := range n.Replicas {
			changes[name] += len(*series)
		}
	}
	names := slices.Sorted(maps.Keys(changes))
	if len(names) == 0 {
		return []string{""}
	}
	first := p.Subject()
	if changes[first] == 0 {
		first = slices.MaxFunc(names, func(a, b string) int { return cmp.Compare(changes[a], changes[b]) })
	}
	return append([]string{first}, slices.DeleteFunc(names, func(name string) bool { return name == first })...)
}
