package simdisk

import (
	"fmt"
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

func TestWatchFollowsAFileThroughARename(t *testing.T) {
	m := newMachine(t, 1, Config{})
	var seen []string
	m.d.Watch(func(c Change) {
		switch c.Kind {
		case Wrote:
			seen = append(seen, fmt.Sprintf("wrote %q to %s", c.File.Read(c.From, c.To), c.File.Path(c.Path)))
		case Synced:
			seen = append(seen, fmt.Sprintf("synced %d bytes", c.File.Size()))
		case SyncedDir:
			seen = append(seen, "synced "+c.Path)
		case Renamed:
			seen = append(seen, "renamed to "+c.Path)
		}
	})
	m.boot(t, func(t *task.T, d *Mount) {
		f := must(d.Open(t, "/data/a", disk.CreateNew))
		must(f.WriteAt(t, []byte("one"), 0))
		check(d.Rename(t, "/data/a", "/data/b"))
		must(f.WriteAt(t, []byte("two"), 3))
		check(f.Sync(t))
		check(d.SyncDir(t, "/data"))
	})
	want := []string{`wrote "one" to /data/a`, "renamed to /data/b", `wrote "two" to /data/b`, "synced 6 bytes", "synced /data"}
	if !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}
