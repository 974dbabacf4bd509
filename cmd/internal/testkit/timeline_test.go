package testkit_test

import (
	"strconv"
	"testing"

	"seedlog/cmd/internal/testkit/timeline"
)

func TestOnlyTheLatestEventsAreKept(t *testing.T) {
	var line timeline.Timeline
	for i := range timeline.EventsMax + 3 {
		line.Add(timeline.Fault, strconv.Itoa(i))
	}
	if events := line.Snapshot().Events; len(events) != timeline.EventsMax || events[0].Text != "3" {
		t.Errorf("%d events, from %v", len(events), events[0])
	}
}
