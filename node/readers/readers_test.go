package readers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var clicks = Partition{"clicks", 0}

func seek(group string, flags ...string) string { return group + " " + strings.Join(flags, " ") }

func TestResume(t *testing.T) {
	for _, c := range []struct{ end, next, offset, want int64 }{
		{100, 0, 99, 99}, {100, 0, 100, 100}, {100, 0, 101, 100},
		{100, 1100, 150, 150}, {100, 1100, 1100, 1100}, {100, 1100, 1101, 100},
		{Unknown, 0, 150, 150},
	} {
		if got := (Log{End: c.end, Next: c.next}).Resume(c.offset); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// In each case, epoch 0 has the offsets below 40, and epoch 1 had those below 150. The loss cuts the log at 100, where epoch 2 begins.
func TestWhereAGroupGoes(t *testing.T) {
	for name, c := range map[string]struct {
		kind        Kind
		end, offset int64
		epoch       int32
		running     bool
		want        string
	}{
		"at the end":                         {Unexplained, 100, 100, 1, false, ""},
		"beyond the end":                     {Unexplained, 100, 150, 1, true, "beyond-end 100"},
		"beyond some new records":            {Unexplained, 120, 150, 1, false, "beyond-end 100"},
		"beyond them, without an epoch":      {Unexplained, 120, 150, Unknown, false, "beyond-end 40 cautious"},
		"with an epoch of another cluster":   {Unexplained, 120, 150, 77, false, "beyond-end 0 cautious"},
		"passed by new records":              {Unexplained, 300, 150, 1, false, "passed 100"},
		"passed, without an epoch":           {Unexplained, 300, 150, Unknown, false, ""},
		"running with an epoch that it kept": {Unexplained, 300, 250, 1, true, ""},
		"reading new records":                {Unexplained, 300, 250, 2, false, ""},
		"election":                           {UncleanElection, 100, 150, Unknown, true, "beyond-end 100"},
		"election, below the cut":            {UncleanElection, 100, 100, 1, false, ""},
		"election, reading new records":      {UncleanElection, 100, 150, 2, true, ""},
	} {
		r := Recovery{
			Kind: c.kind, Seek: seek,
			Logs:   []Log{{Partition: clicks, End: c.end, FirstEpoch: 2, EpochEnds: map[int32]int64{0: 40, 1: 100, 2: c.end}}},
			Groups: []Group{{Name: "g", Running: c.running, Commits: []Commit{{clicks, c.offset, c.epoch}, {Partition{"other", 0}, 999, 0}}}},
		}
		got := ""
		for _, risk := range r.Risks() {
			for _, m := range risk.Moves {
				got += fmt.Sprint(risk.Reason, " ", m.To)
				if m.Cautious {
					got += " cautious"
				}
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPartitionsWithoutOffsets(t *testing.T) {
	r := Recovery{Seek: seek, Groups: []Group{
		{Name: "partial", Commits: []Commit{{Partition{"a", 1}, 3, 0}}},
		{Name: "newer", Subscribed: []string{"b", "a"}},
		{Name: "unrelated", Subscribed: []string{"c"}},
	}}
	for i, end := range []int64{5, 7, 5} {
		r.Logs = append(r.Logs, Log{Partition: Partition{"a", int32(i)}, End: end})
	}
	r.Logs = append(r.Logs, Log{Partition: Partition{"b", 0}, End: 5}, Log{Partition: Partition{"b", 1}, End: Unknown})

	all := []string{"newer --topic a:0,2 --topic b:0 --to 5", "newer --topic a:1 --to 7", "newer --topic b:1 --to end", "partial --topic a:0,2 --to 5"}
	for kind, want := range map[Kind][]string{Restore: all, ForcedPromotion: all, Undelete: all, UncleanElection: nil, Unexplained: nil} {
		r.Kind = kind
		var got []string
		for _, risk := range r.Risks() {
			got = append(got, risk.Commands...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("kind %d: got %q, want %q", kind, got, want)
		}
	}
}

func TestAdviceHasOnlyWhatApplies(t *testing.T) {
	plain := []Log{{Partition: clicks, End: 100}}
	gap := Log{Partition: Partition{"orders", 0}, End: 5, Next: 1005}
	settled := Group{Name: "settled", Commits: []Commit{{clicks, 100, 0}}}
	with := func(change func(*Group)) []Group {
		g := settled
		change(&g)
		return []Group{g}
	}

	// Each text must be in the entry of the same index.
	for name, c := range map[string]struct {
		Recovery
		want []string
	}{
		"healthy cluster":    {Recovery{Logs: plain, Groups: []Group{settled}}, nil},
		"unchecked":          {Recovery{Unchecked: errors.New("no coordinator")}, []string{"no coordinator"}},
		"empty restore":      {Recovery{Kind: Restore}, nil},
		"planned restore":    {Recovery{Kind: Restore, Planned: true, Logs: plain, Schemas: true}, []string{"add --offset-gap"}},
		"gap":                {Recovery{Kind: Restore, Planned: true, Logs: []Log{gap}, Transactional: true}, []string{"from NEXT on", "sink uid"}},
		"gap in some topics": {Recovery{Kind: Restore, Planned: true, Logs: []Log{gap, plain[0]}}, []string{"from NEXT on", "without NEXT"}},
		"restore":            {Recovery{Kind: Restore, Logs: plain, Schemas: true}, []string{"Restart", "no offsets", "Debezium", "back to END", "registry"}},
		"extraction":         {Recovery{Kind: Extraction, Logs: plain, Groups: []Group{settled}}, []string{"copy records back", "back to END"}},
		"promotion":          {Recovery{Kind: ForcedPromotion, Logs: plain}, []string{"Restart", "no offsets", "Streams", "\n  clicks-0=100"}},
		"undelete":           {Recovery{Kind: Undelete, Logs: plain, Groups: []Group{settled}}, []string{"franz-go"}},
		"under a new name":   {Recovery{Kind: Undelete, Logs: []Log{{Partition: clicks, End: 100, Renamed: true}}, Groups: []Group{settled}}, nil},
		"rejoined":           {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Rejoined = true })}, []string{`["settled"] were still running`}},
		"unfenced":           {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Unfenced = errors.New("denied") })}, []string{"join again: denied"}},
		"streams":            {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Type = Streams })}, []string{"local state"}},
		"quorum":             {Recovery{Kind: QuorumRecovery}, []string{"cluster health"}},
		"no replica left":    {Recovery{Kind: QuorumRecovery, Logs: []Log{{Partition: clicks}}}, []string{"cluster health", "GROUP --topic clicks:0 --to 0"}},
		"disk":               {Recovery{Kind: ReplacedDisk}, []string{"cluster health"}},
	} {
		c.Seek = seek
		if got := c.Advice(); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAdviceForManyGroups(t *testing.T) {
	r := Recovery{Logs: []Log{{Partition: clicks}}, Seek: seek}
	for i := range 10_000 {
		r.Groups = append(r.Groups, Group{Name: fmt.Sprint("g\n", i), Commits: []Commit{{clicks, 1, Unknown}}})
	}
	if advice := r.GroupAdvice(); len(advice) != 21 || !strings.HasPrefix(advice[0], `Group "g\n0" `) || !strings.HasPrefix(advice[20], "9980 more") {
		t.Errorf("health has %d warnings, from %q to %q", len(advice), advice[0], advice[len(advice)-1])
	}
	r.Kind = UncleanElection
	if n := len(r.GroupAdvice()); n != 10_000 {
		t.Errorf("an election has commands for %d groups", n)
	}
}
