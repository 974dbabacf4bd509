package peer

import "testing"

func TestALargeBufferIsKeptOnlyWhileMessagesAreLarge(t *testing.T) {
	for _, c := range []struct {
		last, capacity int
		kept           bool
	}{{100, 1 << 20, true}, {10 << 20, 12 << 20, true}, {3 << 20, 12 << 20, true}, {100, 12 << 20, false}} {
		if b := reuse(make([]byte, c.last, c.capacity)); len(b) != 0 || (cap(b) > 0) != c.kept {
			t.Errorf("%+v: got %d of %d bytes", c, len(b), cap(b))
		}
	}
}
