package queue

import (
	"testing"
	"time"

	"seedlog/checker"
)

// validHistory returns a history in which member "a" accepts offset 0 and releases offset 1. Member "b" then
// rejects offset 1.
func validHistory() (*History, *Partition) {
	p := &Partition{Name: "t-0", Finished: 2, Records: []Record{{0, []byte("x")}, {1, []byte("y")}}, DeadLetters: []DeadLetter{{Record{1, []byte("y")}, 2}},
		Grants: []*Grant{
			{Moment: Moment{Event: 10}, Member: "a", Epoch: 1, Last: 1, Count: 1, Session: 1, Offsets: []int64{0, 1}},
			{Moment: Moment{Event: 30}, Member: "b", Epoch: 1, First: 1, Last: 1, Count: 2, Session: 2, Offsets: []int64{1}},
		},
		Acks: []*Ack{
			{Sent: Moment{Event: 20}, Member: "a", Kind: Accept, Count: 1, Confirmed: 21},
			{Sent: Moment{Event: 20}, Member: "a", Offset: 1, Kind: Release, Count: 1, Confirmed: 21},
			{Sent: Moment{Event: 40}, Member: "b", Offset: 1, Kind: Reject, Count: 2, Confirmed: 41},
		},
	}
	return &History{
		DeliveryLimit: 3, MaxLocks: 100, LockDuration: time.Second, ReadCommitted: true, CopiesRecords: true,
		Partitions: []*Partition{p}, Alive: map[int]int64{1: 50, 2: 50},
	}, p
}

func acceptedWithLoss(first, last int64) func(*History, *Partition) {
	return func(_ *History, p *Partition) {
		p.Acks[1].Kind, p.StateLosses = Accept, checker.Losses{{First: first, At: last, Last: last}}
	}
}

func lastAttemptElsewhere(event int64, missed ...MissedPause) func(*History, *Partition) {
	return func(h *History, _ *Partition) {
		g := &Grant{Moment: Moment{Event: event}, Member: "a", Broker: "other", Count: h.DeliveryLimit}
		h.Partitions, h.MissedPauses = append(h.Partitions, &Partition{Grants: []*Grant{g}}), missed
	}
}

func TestEachRuleIsChecked(t *testing.T) {
	for name, c := range map[string]struct {
		want   string
		change func(*History, *Partition)
	}{
		"sound":                      {"", func(*History, *Partition) {}},
		"two holders":                {"I44", func(_ *History, p *Partition) { p.Acks[1].Kind = Renew }},
		"after the lock expired":     {"", func(_ *History, p *Partition) { p.Acks[1].Kind, p.Grants[1].Time = Renew, time.Second }},
		"after a lost session":       {"", func(h *History, p *Partition) { p.Acks[1].Kind, h.Alive[1] = Renew, 20 }},
		"beyond the lock limit":      {"I44", func(_ *History, p *Partition) { p.Acks[0].Sent.Event, p.Grants[1].LastBatch = 35, 100 }},
		"accepted and returned":      {"I45", func(_ *History, p *Partition) { p.Acks[1].Kind = Accept }},
		"by a deposed leader":        {"", func(_ *History, p *Partition) { p.Acks[1].Kind, p.Grants[1].Epoch = Accept, 0 }},
		"after a loss of state":      {"", acceptedWithLoss(21, 25)},
		"a loss before the delivery": {"I45", acceptedWithLoss(5, 8)},
		"a loss of later writes":     {"I45", acceptedWithLoss(23, 25)},
		"locks after a loss": {"", func(_ *History, p *Partition) {
			p.Acks[1].Kind, p.StateLosses = Renew, checker.Losses{{First: 5, At: 8, Last: 8}}
		}},
		"locks after a write that follows a loss": {"I44", func(_ *History, p *Partition) {
			p.Grants = append(p.Grants, &Grant{Moment: Moment{Event: 35}, Member: "a", Epoch: 1, First: 1, Last: 1, Count: 3, Session: 1})
			p.StateLosses = checker.Losses{{First: 5, At: 8, Last: 8}}
		}},
		"count falls back":              {"I45", func(_ *History, p *Partition) { p.Grants[1].Count = 1 }},
		"count above the limit":         {"I45", func(_ *History, p *Partition) { p.Grants[1].Count = 4 }},
		"aborted":                       {"I20", func(_ *History, p *Partition) { p.Markers = map[int64]Marker{0: {2, true}} }},
		"no dead letter":                {"I46", func(_ *History, p *Partition) { p.DeadLetters = nil }},
		"needless dead letter":          {"I46", func(_ *History, p *Partition) { p.Acks = p.Acks[:2] }},
		"oversized letter":              {"", func(_ *History, p *Partition) { p.DeadLetters[0].Value, p.Oversized = nil, map[int64]bool{1: true} }},
		"accompanied last attempt":      {"I50", lastAttemptElsewhere(15)},
		"last attempt alone":            {"", lastAttemptElsewhere(25)},
		"missed pause":                  {"", lastAttemptElsewhere(15, MissedPause{Member: "a"})},
		"another member's missed pause": {"I50", lastAttemptElsewhere(15, MissedPause{Member: "b"})},
		"wrong copy":                    {"I46", func(_ *History, p *Partition) { p.DeadLetters[0].Value = nil }},
	} {
		h, p := validHistory()
		c.change(h, p)
		got := ""
		for _, v := range h.Check().Violations {
			got += v.Invariant
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
