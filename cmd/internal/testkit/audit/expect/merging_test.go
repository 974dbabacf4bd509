package expect

import (
	"strings"
	"testing"
)

// In a history, "<aab" fetches three records with two IDs, ">ab" writes two outputs, "!a" sends one in vain, "^a" sends that
// one again, "?a" fetches a record that will be replayed, and "kill" is a crash.
func TestALedgerTellsALossFromAMerge(t *testing.T) {
	for name, c := range map[string]struct {
		history string
		loss    bool
	}{
		"a commit before the sends":           {"<aab >aab <abab kill <ab >ab", true},
		"a crash in the middle of a batch":    {"<aaab >aaab <aabb >a kill <ab >ab", true},
		"a loss and a later replay":           {"<aaa kill ?a >a <a >a", true},
		"a swallowed error":                   {"<aab !a >ab <a >a", true},
		"a handler that is overtaken":         {"<aaaaabbbbb >aaaaabbbbb <aaab >aab kill <a >a", true},
		"keys that seldom repeat":             {"<ab >ab <a kill <b >b", true},
		"a batching aggregator":               {"<aab >ab <abab >ab", false},
		"one that merges only before a crash": {"<a >a <aab >ab kill <a >a <b >b", false},
		"one that sends again":                {"<aab !a ^a >b kill <a >a", false},
		"one that seldom merges":              {"<aaaaabbbbb >aaaaabbbbb <aa >a <a >a kill <a >a", false},
		"a debouncer":                         {"<a <a >a kill <b <b >b", false},
		"a debouncer with a database":         {"<a <a >a <a kill <a >a", false},
		"an outbox that merges":               {"<aa kill >a <b >b", false},
		"a filter of unchanged values":        {"<a >a <a kill <a >a <a", false},
		"no requests":                         {"", false},
	} {
		l := NewLedger()
		for step := range strings.FieldsSeq(c.history) {
			var ids []ID
			for _, letter := range step[1:] {
				ids = append(ids, ID(letter))
			}

			switch step[0] {
			case '<':
				l.Fetch(ids, nil)
			case '?':
				l.Fetch(nil, ids)
			case '>':
				for _, id := range ids {
					l.Write(id, 0)
				}
			case '!':
				l.Fail(ids[0], 1)
			case '^':
				l.Write(ids[0], 1)
			default:
				l.Crash()
			}
		}
		if got := l.ShowsLoss(); got != c.loss {
			t.Errorf("%s (%s): a loss is shown: %v", name, c.history, got)
		}
	}
}
