package main

import (
	"strings"
	"testing"
	"time"
)

func TestTableMarksWaitsOverTheTarget(t *testing.T) {
	const ms = time.Millisecond
	rows := strings.Split(table(map[string][]measurement{
		agedColumn:  {{wait: 1000 * ms}, {wait: 1001 * ms}, {wait: 4000 * ms}, {wait: 4001 * ms}, {wait: time.Hour}},
		emptyColumn: {{wait: 100 * ms}, {wait: 100 * ms}, {wait: 2000 * ms}, {wait: 2000 * ms}},
	}), "\n")[1:]
	for i, want := range []bool{false, true, false, true, false, false} {
		if strings.HasSuffix(rows[i], "OVER") != want {
			t.Errorf("%q: want a mark: %t", rows[i], want)
		}
	}
}
