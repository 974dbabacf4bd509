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

// In each case, epoch 0 has the offsets below 40, and epoch 1 had those below 150. The loss truncates the log at 100, where epoch 2 begins.
func TestWhereAGroupGoes(t *testing.T) {
	for name, c := range map[string]struct {
		kind        Kind
		end, offset int64
		epoch       int32
		want        string
	}{
		"at the end":                       {Unexplained, 100, 100, 1, ""},
		"beyond the end":                   {Unexplained, 100, 150, 1, "100"},
		"beyond it, without an epoch":      {Unexplained, 100, 150, Unknown, "100 or 40"},
		"beyond it, with Sarama's epoch 0": {Unexplained, 100, 150, 0, "100 or 40"},
		"beyond some new records":          {Unexplained, 120, 150, 1, "120 or 100"},
		"beyond them, without an epoch":    {Unexplained, 120, 150, Unknown, "120 or 40"},
		"with an epoch of another cluster": {Unexplained, 120, 150, 77, "120 or start"},
		"passed, without an epoch":         {Unexplained, 300, 150, Unknown, ""},
		"within, with Sarama's epoch 0":    {Unexplained, 100, 100, 0, ""},
		"with an epoch that it kept":       {Unexplained, 300, 250, 1, ""},
		"reading new records":              {Unexplained, 300, 250, 2, ""},
		"election":                         {UncleanElection, 100, 150, Unknown, "100"},
		"election, with Sarama's epoch 0":  {UncleanElection, 100, 150, 0, "100"},
		"election, below the cut":          {UncleanElection, 100, 100, 1, ""},
		"election, reading new records":    {UncleanElection, 100, 150, 2, ""},
	} {
		r := Recovery{
			Kind: c.kind, Seek: seek,
			Logs:   []Log{{Partition: clicks, End: c.end, FirstEpoch: 2, EpochEnds: map[int32]int64{0: 40, 1: 100, 2: c.end}}},
			Groups: []Group{{Name: "g", Commits: []Commit{{clicks, c.offset, c.epoch}, {Partition{"other", 0}, 999, 0}}}},
		}
		var targets []string
		for _, risk := range r.Risks() {
			for line := range strings.SplitSeq(risk.String(), "\n") {
				if to, found := strings.CutPrefix(line, "  g --topic clicks:0 --to "); found {
					targets = append(targets, to)
				}
			}
		}
		if got := strings.Join(targets, " or "); got != c.want {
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

	all := []string{"newer --topic a:0,1,2 --topic b:0,1 --to start", "partial --topic a:0,2 --to start"}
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

	r.Kind = Restore
	if text := r.Risks()[0].String(); !strings.HasSuffix(text, "[a-0=5 a-1=7 a-2=5 b-0=5 b-1=unknown].") {
		t.Errorf("the ends are not offered: %s", text)
	}
}

func TestAdviceHasOnlyWhatApplies(t *testing.T) {
	plain := []Log{{Partition: clicks, End: 100}}
	gap := Log{Partition: Partition{"orders", 0}, End: 5, Next: 1005}
	safe := Group{Name: "settled", Commits: []Commit{{clicks, 100, 0}}}
	with := func(change func(*Group)) []Group {
		g := safe
		change(&g)
		return []Group{g}
	}

	// Each text must be in the entry of the same index.
	for name, c := range map[string]struct {
		Recovery
		want []string
	}{
		"healthy cluster":    {Recovery{Logs: plain, Groups: []Group{safe}}, nil},
		"unchecked":          {Recovery{Unchecked: errors.New("no coordinator")}, []string{"no coordinator"}},
		"empty restore":      {Recovery{Kind: Restore}, nil},
		"planned restore":    {Recovery{Kind: Restore, Planned: true, Logs: plain, Schemas: true}, []string{"add --offset-gap"}},
		"gap":                {Recovery{Kind: Restore, Planned: true, Logs: []Log{gap}, Transactional: true}, []string{"from NEXT on", "sink uid"}},
		"gap in some topics": {Recovery{Kind: Restore, Planned: true, Logs: []Log{gap, plain[0]}}, []string{"from NEXT on", "without NEXT"}},
		"restore":            {Recovery{Kind: Restore, Logs: plain, Schemas: true}, []string{"Restart", "no offsets", "Debezium", "back to END", "registry"}},
		"extraction":         {Recovery{Kind: Extraction, Logs: plain, Groups: []Group{safe}}, []string{"copy records back", "back to END"}},
		"promotion":          {Recovery{Kind: ForcedPromotion, Logs: plain}, []string{"Restart", "no offsets", "Streams", "\n  clicks-0=100"}},
		"undelete":           {Recovery{Kind: Undelete, Logs: plain, Groups: []Group{safe}}, []string{"franz-go"}},
		"under a new name":   {Recovery{Kind: Undelete, Logs: []Log{{Partition: clicks, End: 100, Renamed: true}}, Groups: []Group{safe}}, nil},
		"rejoined":           {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Rejoined = true })}, []string{`["settled"] were still running`}},
		"unfenced":           {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Unfenced = errors.New("denied") })}, []string{"join again: denied"}},
		"streams":            {Recovery{Kind: Undelete, Groups: with(func(g *Group) { g.Type = Streams })}, []string{"local state"}},
		"idle":               {Recovery{Kind: Undelete, Idle: []string{"b", "a\n"}}, []string{`["a\n" "b"] have no members`}},
		"quorum":             {Recovery{Kind: QuorumRecovery}, []string{"cluster health"}},
		"no replica left":    {Recovery{Kind: QuorumRecovery, Logs: []Log{{Partition: clicks}}}, []string{"cluster health", "--topic clicks:0 --to start"}},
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
