package quorum

import (
	"testing"
	"time"
)

func TestAFollowerCatchesUpOverALinkOfAnySpeed(t *testing.T) {
	const timeout, backlog = 2 * time.Second, 16 << 20
	for _, bytesPerSecond := range []int64{1 << 10, 100 << 10, 3 << 20, 1 << 30} {
		var limit responseLimit
		abandoned := 0
		for left := int64(backlog); left > 0 && abandoned <= 5; {
			n := min(left, int64(limit.next(fetchMaxBytes)))
			if took := time.Duration(n * int64(time.Second) / bytesPerSecond); took > timeout {
				abandoned++
			} else {
				limit.responded(took, timeout)
				left -= n
			}
		}
		if abandoned > 5 {
			t.Errorf("at %d bytes/s, more than 5 responses were abandoned", bytesPerSecond)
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
