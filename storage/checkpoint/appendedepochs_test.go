package checkpoint

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseAppendedEpochs(t *testing.T) {
	const counted = "0\n2\n0 0\n3 5\n"
	two := []Epoch{{0, 0}, {3, 5}}
	for tail, want := range map[string]AppendedEpochs{
		"":                   {two, false, false},
		"4 9\n7 12\n":        {[]Epoch{{0, 0}, {3, 5}, {4, 9}, {7, 12}}, true, false},
		"4 9":                {two, true, true},
		"\x00\x00\x00\x00":   {two, true, true},
		"4 9\n\x00\x00 12\n": {[]Epoch{{0, 0}, {3, 5}, {4, 9}}, true, true},
	} {
		got, err := ParseAppendedEpochs([]byte(counted + tail))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("with %q appended: %v %s", tail, err, diff)
		}
	}
	for _, text := range []string{"0\n3\n0 0\n3 5\n", "0\n2\n0 0\n3 5", "1\n1\n0 0\n3 5\n", "0\n1\nx 0\n3 5\n", counted + strings.Repeat("\x00", 32)} {
		if _, err := ParseAppendedEpochs([]byte(text)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%q: got %v, want damage", text, err)
		}
	}
}
