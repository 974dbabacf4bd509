package monitor

import (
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
	if n.must(unix.Statfs(dir, &fs)); fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		t.Skip("the temporary directory has no evictable pages of its own")
	}
	n.start()
	time.Sleep(time.Second) // the bytes written in the current second always count as cached
	series := `seedlog_page_cache_hot_window_seconds{dir="` + dir + `"} `
	if body := n.expect("/metrics", 200); !strings.Contains(body, series) || strings.Contains(body, series+"0\n") {
		t.Error("cached records have no window")
	}
	f, err := os.Open(dir + "/t-0/00000000000000000000.log")
	n.must(err)
	defer f.Close()
	n.must(f.Sync())
	n.must(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	for range 2 { // the second scrape shows that the first one loaded nothing
		n.expect("/metrics", 200, series+"0")
	}
}
