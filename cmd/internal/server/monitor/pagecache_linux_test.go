package monitor

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestTheHotWindowFollowsAnEviction(t *testing.T) {
	dir := t.TempDir()
	n := newTestNode(t, "log.dirs", dir)
	var fs unix.Statfs_t
	n.must(unix.Statfs(dir, &fs))
	if fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		t.Skip("the temporary directory has no evictable pages of its own")
	}
	n.start()
	f, err := os.Open(dir + "/t-0/00000000000000000000.log")
	n.must(err)
	defer f.Close()
	series := `seedlog_page_cache_hot_window_seconds{dir="` + dir + `"} `
	// The kernel may evict pages at any time, and may keep those that it is asked to drop. So each step is repeated
	// until a scrape shows its effect.
	await := func(cached bool, step func() error) {
		t.Helper()
		for until := time.Now().Add(2 * time.Minute); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
			n.must(step())
			body := n.expect("/metrics", 200)
			if strings.Contains(body, series) && strings.Contains(body, series+"0\n") != cached {
				return
			}
		}
		t.Fatalf("the window does not follow the page cache; cached: %t", cached)
	}
	await(true, func() error {
		_, err := f.ReadAt(make([]byte, 1), 0)
		return err
	})
	await(false, func() error { return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)) })
	n.expect("/metrics", 200, series+"0") // the earlier scrapes have loaded nothing
}
