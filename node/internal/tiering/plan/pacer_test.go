package plan

import (
	"math"
	"testing"
	"time"

	"seedlog/clock"
)

func TestAPacedUploadKeepsUpWithItsQuotaWithoutBursts(t *testing.T) {
	const segment, piece = 100_000_000, 100_000
	for _, c := range []struct {
		quota       int64
		least, most time.Duration // for both passes over the segment
	}{
		{50_000_000, time.Second, 2 * time.Second},
		{1, 20 * time.Second, time.Minute},
		{math.MaxInt64, 0, 0},
	} {
		var now clock.Instant
		var p Pacer
		for range 2 * segment / piece {
			now = p.After(piece, c.quota, now)
		}
		if took := time.Duration(now); took < c.least || took > c.most {
			t.Errorf("quota %d: took %v, want %v to %v", c.quota, took, c.least, c.most)
		}
	}
	p, late := Pacer{}, clock.Instant(time.Hour)
	if p.After(1_000_000, 50_000_000, late) == late {
		t.Error("an upload makes up for a delay in a burst")
	}
}
