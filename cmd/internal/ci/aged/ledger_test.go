package main

import (
	"strings"
	"testing"
)

func TestLedger(t *testing.T) {
	p := partition{"hot", 0}
	first := stamp{p, "a", 1}
	second := stamp{p, "a", 3}
	aborted := stamp{p, "a", 4}
	doubtful := stamp{p, "a", 5}
	other := stamp{p, "b", 2}
	sent := map[stamp]outcome{first: acknowledged, second: acknowledged, other: acknowledged, aborted: failed, doubtful: unknown}
	for name, c := range map[string]struct {
		read []sighting
		want string
	}{
		"writers interleave":      {[]sighting{{other, 0}, {first, 1}, {second, 5}}, ""},
		"a record without answer": {[]sighting{{other, 0}, {first, 1}, {second, 5}, {doubtful, 6}}, ""},
		"the reader goes back":    {[]sighting{{other, 0}, {first, 1}, {other, 0}, {first, 1}, {second, 5}}, ""},
		"lost":                    {[]sighting{{other, 0}, {second, 5}}, "record 1 of a in {hot 0} was acknowledged, but is missing"},
		"duplicated":              {[]sighting{{other, 0}, {first, 1}, {first, 2}, {second, 5}}, "both offsets 1 and 2"},
		"reordered":               {[]sighting{{other, 0}, {second, 1}, {first, 2}}, "out of order"},
		"offsets fall":            {[]sighting{{other, 0}, {first, 5}, {second, 1}}, "out of order"},
		"aborted":                 {[]sighting{{other, 0}, {first, 1}, {second, 5}, {aborted, 6}}, "was aborted or rejected"},
		"invented":                {[]sighting{{other, 0}, {first, 1}, {second, 5}, {stamp{p, "c", 9}, 6}}, "never sent"},
		"overwritten":             {[]sighting{{other, 0}, {first, 1}, {second, 5}, {doubtful, 5}}, "replaced another at offset 5"},
	} {
		expect(t, name, checkLedger(sent, c.read), c.want)
	}
}

// expect checks that an error has the text, or that there is none if the text is empty.
func expect(t *testing.T, name string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || (err != nil && !strings.Contains(err.Error(), text)) {
		t.Errorf("%s: got %v, want %q", name, err, text)
	}
}

func TestHistoryChecksEachReader(t *testing.T) {
	h := newHistory("group")
	s := h.next("a", partition{"hot", 2})
	h.setOutcome(acknowledged, s)
	read := sight(s.record())
	expect(t, "unread", h.check([]sighting{read}), "the ledger of group is wrong")
	h.saw("group", read)
	expect(t, "read", h.check([]sighting{read}), "")
	expect(t, "lost later", h.check(nil), "the ledger of the final reader is wrong")
}
