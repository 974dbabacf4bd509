package timeline

import (
	"strconv"
	"testing"
)

func TestOnlyTheLatestEventsAreKept(t *testing.T) {
	var line Timeline
	for i := range EventsMax + 3 {
		line.Add(Fault, strconv.Itoa(i))
	}
	if events := line.Snapshot().Events; len(events) != EventsMax || events[0].Text != "3" {
		t.Errorf("%d events, from %v", len(events), events[0])
	}
}
