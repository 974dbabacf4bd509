package repocheck

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/events.md and docs/internals/protocol-tags.md")

const (
	eventsPage   = "docs/events.md"
	eventsHeader = "| Event | Level | Fields | Meaning |\n|---|---|---|---|\n"
)

// The manual's table of log events must match the code. The table's names, levels and fields are generated
// from the code, while its meanings are written by hand.
func TestEventsPageIsCurrent(t *testing.T) {
	page, err := os.ReadFile(eventsPage)
	if err != nil {
		t.Fatal(err)
	}
	introduction, stored, found := strings.Cut(string(page), eventsHeader)
	if !found {
		t.Fatalf("%s must end with a table that has the header\n%s", eventsPage, eventsHeader)
	}
	meanings := map[string]string{}
	for row := range strings.Lines(stored) {
		if cells := strings.Split(row, "|"); len(cells) == 6 {
			meanings[strings.Trim(cells[1], " `")] = strings.TrimSpace(cells[4])
		}
	}
	events := findEvents(t)
	slices.SortFunc(events, func(a, b loggedEvent) int {
		return cmp.Or(cmp.Compare(slices.Max(b.levels), slices.Max(a.levels)), cmp.Compare(a.name, b.name))
	})
	var table strings.Builder
	for _, e := range events {
		if meanings[e.name] == "" {
			t.Errorf("%s: write the meaning of %s, after adding its row with -update", eventsPage, e.name)
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", e.name, levelNames(e.levels), strings.Join(e.fields, ", "), meanings[e.name])
	}
	if *update {
		if err := os.WriteFile(eventsPage, []byte(introduction+eventsHeader+table.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if stored != table.String() {
		t.Errorf("%s differs from the events in the code; run go test ./cmd/internal/repocheck -run EventsPage -update", eventsPage)
	}
}

func levelNames(levels []int64) string {
	var names []string
	for level, name := range slices.Backward([]string{"DEBUG", "INFO", "WARN", "ERROR"}) {
		if slices.Contains(levels, int64(level)) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}
