package task

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestShortenedTimeoutsKeepTheirOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		unit := time.Duration(rapid.Int64Range(400, 4999).Draw(t, "unit in ms")) * time.Millisecond
		short := time.Duration(rapid.Int64Range(1, 6*3600).Draw(t, "seconds")) * time.Second
		long := short + short/10
		a, b := shorten(short, unit), shorten(long, unit)
		if a <= 0 || a >= b || a > short {
			t.Fatalf("%v becomes %v, and %v becomes %v", short, a, long, b)
		}
	})
}
