package program

import (
	"testing"
	"testing/synctest"
	"time"

	"seedlog/cmd/internal/testkit/audit"
)

func TestTheWaitForABacklogLastsWhileItShrinks(t *testing.T) {
	for name, c := range map[string]struct {
		missingAfter func(seconds int64) int64
		wantSeconds  int64
	}{
		"shrinks to nothing": {func(s int64) int64 { return 100 - s }, 100},
		"stops shrinking":    {func(s int64) int64 { return max(100-s, 70) }, 40},
		"grows":              {func(s int64) int64 { return 100 + s }, 10},
		"swings":             {func(s int64) int64 { return 100 + s%2 }, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			seconds := func() int64 { return int64(time.Since(began).Seconds()) }
			measure := func() audit.Backlog { return audit.Backlog{MissingKeys: c.missingAfter(seconds())} }
			if left := AwaitBacklog(t.Context(), 10*time.Second, measure); seconds() != c.wantSeconds || left != measure() {
				t.Errorf("a backlog that %s: %+v after %d s, want %d s", name, left, seconds(), c.wantSeconds)
			}
		})
	}
}
