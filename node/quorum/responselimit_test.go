package quorum

import (
	"testing"
	"time"
)

func TestAFollowerCatchesUpOverALinkOfAnySpeed(t *testing.T) {
	const timeout, backlog = 2 * time.Second, 16 << 20
	for _, bytesPerSecond := range []int64{1 << 10, 100 << 10, 3 << 20, 1 << 30} {
		var limit responseLimit
		late := 0
		for left := int64(backlog); left > 0 && late <= 5; {
			n := min(left, int64(limit.next(fetchMaxBytes)))
			took := time.Duration(n * int64(time.Second) / bytesPerSecond)
			if took > timeout {
				late++
			}
			limit.responded(took, timeout)
			left -= n
		}
		if late > 5 {
			t.Errorf("at %d bytes/s, more than 5 responses were late", bytesPerSecond)
		}
	}
}

func TestTheResponseLimitRecoversAfterAnOutage(t *testing.T) {
	var limit responseLimit
	for range 100 {
		if n := limit.next(fetchMaxBytes); n < responseMinBytes {
			t.Fatalf("asks for %d bytes", n)
		}
	}
	for range 14 {
		limit.responded(time.Millisecond, time.Second)
		limit.next(fetchMaxBytes)
	}
	limit.responded(time.Second, time.Second)
	if limit.next(fetchMaxBytes) != fetchMaxBytes {
		t.Errorf("after 14 quick responses the limit is still %+v", limit)
	}
}
