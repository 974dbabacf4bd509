package timeline

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestASummaryFindsTheCauseOfAMissedDeadline(t *testing.T) {
	run := &Timeline{
		Nodes:     []*Node{{Name: "b1"}, {Name: "b2"}},
		Violation: "liveness every client gets its responses: not within 5m0s after healing",
		Healed:    time.Minute, End: 6 * time.Minute,
		Entries: []Entry{
			{At: time.Second, Kind: Fault, Actor: "b2", Text: "unrelated pause"},
			{At: 2 * time.Second, Kind: Fault, Actor: "b1", Text: "power loss"},
			{At: 3 * time.Second, Kind: Change, Actor: "b1", Topic: "t", Partition: "t-1", Text: "log-offline t-1", Warning: true},
		},
	}
	for i := range 500 {
		at := 4*time.Second + time.Duration(i)*100*time.Millisecond
		run.Entries = append(run.Entries,
			Entry{At: at, Kind: Fault, Actor: "b1", Text: fmt.Sprint("later fault #", i)},
			Entry{At: at, Kind: Change, Actor: "b2", Text: fmt.Sprint("warning-", i, " about=nothing"), Warning: true},
			Entry{At: at, Kind: Change, Actor: "b2", Topic: "t", Partition: "t-0", Text: "unrelated-change t-0"})
	}
	stuck := Entry{At: 2 * time.Minute, Kind: Change, Actor: "b1", Text: "node-stuck subject=partition t-1 cause=offline", Warning: true}
	run.Entries = append(run.Entries, stuck)
	got := run.Summary()
	for _, want := range []string{"affected: t-1, on b1;", "power loss", "log-offline t-1", "node-stuck subject=partition t-1 cause=offline"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	if strings.Contains(got, "unrelated") || strings.Count(got, "\n") > 30 {
		t.Errorf("too much in:\n%s", got)
	}
}

func TestASummaryShowsWhatCameLast(t *testing.T) {
	change := Entry{Kind: Change, Actor: "b1", Topic: "t", Partition: "t-1"}
	for _, first := range []Entry{
		{At: time.Second, Kind: Change, Actor: "b1", Topic: "t", Partition: "t-1", Text: "early-warning", Warning: true},
		{At: time.Second, Kind: Operation, Topic: "t", Partition: "t-1", Text: "the lost write", Cited: true},
	} {
		run := &Timeline{Nodes: []*Node{{Name: "b1"}}, Violation: "I4 t-1: gone", Healed: 2 * time.Second, End: time.Minute, Entries: []Entry{first}}
		for i := range 50 {
			change.At = 2 * time.Second
			change.Text = fmt.Sprint("change #", i)
			run.Entries = append(run.Entries, change, Entry{At: change.At, Kind: Fault, Text: fmt.Sprint("fault #", i)})
		}
		run.Entries = append(run.Entries, Entry{At: run.End - 12*time.Millisecond, Kind: Fault, Actor: "b1", Text: "process is stopping"})
		for i := range 20 {
			run.Entries = append(run.Entries, Entry{At: run.End, Kind: Fault, Actor: "b1", Text: fmt.Sprint("link #", i)})
		}

		got := run.Summary()
		for _, want := range []string{first.Text, "change #49", "process is stopping", "link #19"} {
			if strings.Count(got, want) != 1 {
				t.Errorf("want %q once in:\n%s", want, got)
			}
		}
	}
}
