package conn

import "testing"

func TestAFreeListShrinksToItsLimit(t *testing.T) {
	f := freeList{limit: 100 << 10}
	for _, kib := range []int{16, 16, 64} {
		f.put(make([]byte, kib<<10))
	}
	f.setLimit(40 << 10)
	if f.kept != 32<<10 || f.take(64<<10) != nil || f.take(16<<10) == nil {
		t.Errorf("%d bytes are kept, want the two small buffers", f.kept)
	}
}
