//go:build linux

package osfs

import (
	"errors"
	"os"
	"testing"
)

// The test uses a hole in a sparse file as its uncached range, because no file system caches a hole that has
// never been read.
func TestCachedTellsWrittenPagesFromUnreadOnes(t *testing.T) {
	const mib = 1 << 20
	raw, err := os.Create(t.TempDir() + "/f")
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_, err = raw.Write(make([]byte, mib))
	if err = errors.Join(err, raw.Truncate(16*mib)); err != nil {
		t.Fatal(err)
	}
	f := &file{fd: int(raw.Fd())}
	for n, want := range map[int64]bool{mib: true, 16 * mib: false} {
		if got, fallback := f.Cached(100, n-100), resident(f.fd, 0, n, n/int64(os.Getpagesize())); got != want || fallback != want {
			t.Errorf("the first %d bytes: Cached %v, mincore %v, want %v", n, got, fallback, want)
		}
	}
}
