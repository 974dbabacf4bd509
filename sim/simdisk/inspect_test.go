package simdisk

import (
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

// A process is killed before its renames and removals are durable, and a scenario then edits its disk
// directly. A later power loss must not undo that edit.
func TestUnsyncedNamesDoNotUndoADurableEdit(t *testing.T) {
	for seed := range uint64(40) {
		m := newMachine(t, seed, Config{Latency: None{}})
		for _, name := range []string{"/data/unlinked/f", "/data/from/f", "/data/to/f"} {
			m.d.WriteFile(name, []byte("old"))
		}
		m.d.MakeDir("/data/replaced")
		m.d.MakeDir("/data/removed")
		m.boot(t, func(tk *task.T, d *Mount) {
			must(d.Open(tk, "/data/replaced/f", disk.Create))
			must(d.Open(tk, "/data/removed/f", disk.Create))
			check(d.Remove(tk, "/data/unlinked/f"))
			check(d.Rename(tk, "/data/from/f", "/data/from/g"))
			must(d.Open(tk, "/data/to/g", disk.Create))
			check(d.Rename(tk, "/data/to/g", "/data/to/f"))
		})
		m.d.RemoveFile("/data/removed/f")
		m.d.RemoveFile("/data/replaced/f")
		m.d.RemoveFile("/data/to/f")
		written := []string{"/data/replaced/f", "/data/unlinked/f", "/data/from/f", "/data/to/f"}
		for _, name := range written {
			m.d.WriteFile(name, []byte("new"))
		}
		m.d.PowerLoss()
		for _, name := range written {
			if b, _ := m.d.ReadFile(name); string(b) != "new" {
				t.Errorf("seed %d: %s holds %q", seed, name, b)
			}
		}
		if _, ok := m.d.ReadFile("/data/removed/f"); ok {
			t.Errorf("seed %d: a removed file is back", seed)
		}
	}
}
