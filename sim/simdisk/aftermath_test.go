package simdisk

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

// The reference is a copy of the disk that has really suffered the same outcome.
func TestAnAftermathShowsWhatThePowerLossWouldLeave(t *testing.T) {
	m := newMachine(t, 1, Config{})
	m.d.WriteFile("/data/old", []byte("old"))
	m.d.WriteFile("/data/gone", []byte("gone"))
	m.boot(t, func(t *task.T, d *Mount) {
		f := must(d.Open(t, "/data/new", disk.CreateNew))
		must(f.WriteAt(t, []byte("synced"), 0))
		check(f.Sync(t))
		must(f.WriteAt(t, []byte(", and not"), 6))
		check(d.Rename(t, "/data/new", "/data/old"))
		check(d.Remove(t, "/data/gone"))
	})
	before := dump(m.d)

	rng := rand.New(rand.NewPCG(1, 2))
	seen := map[string]bool{}
	for range 200 {
		view := m.d.AfterPowerLoss(rng)
		suffered := m.d.Clone()
		suffered.suffer(view.o)
		if got, want := view.List("/data"), suffered.List("/data"); !slices.Equal(got, want) {
			t.Fatalf("if unsynced %v, the files are %v, want %v", view, got, want)
		}

		got, _ := view.ReadFile("/data/old")
		want, _ := suffered.ReadFile("/data/old")
		if !bytes.Equal(got, want) {
			t.Fatalf("if unsynced %v, the file has %q, want %q", view, got, want)
		}
		seen[string(got)] = true
	}
	if !seen["old"] || !seen["synced"] || !seen["synced, and not"] || dump(m.d) != before {
		t.Errorf("the file had the contents %v, and the disk is now %s", seen, dump(m.d))
	}
}
