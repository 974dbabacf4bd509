package tcp

import "testing"

func TestWritesBeyondTheCopyMemoryGetSmallBuffers(t *testing.T) {
	b := copyBuffers{limit: largeWriteBytes}
	for range 2 {
		first, second := b.get(), b.get()
		if len(first) != copyBytes || len(second) != smallCopyBytes {
			t.Fatalf("got buffers of %d and %d bytes", len(first), len(second))
		}
		b.put(first)
		b.put(second)
	}
}
