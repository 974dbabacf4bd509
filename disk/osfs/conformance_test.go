//go:build linux || darwin

package osfs

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"sync"
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/disk/disktest"
)

func TestConformance(t *testing.T) {
	disktest.Run(t, func(tb testing.TB) disktest.Host {
		return host(tb, New(Options{}))
	})
}

// The conformance suite also passes with BlockingPerDir set to 1, which makes concurrent calls wait for each
// other.
func TestConformanceOneCallAtATime(t *testing.T) {
	disktest.Run(t, func(tb testing.TB) disktest.Host {
		return host(tb, New(Options{BlockingPerDir: 1}))
	})
}

func host(tb testing.TB, d *Disk) disktest.Host {
	rt := live.New(live.Options{})
	return disktest.Host{Disk: d, Root: tb.TempDir(), Run: func(main func(t *task.T)) { live.Main(rt, main) }}
}

// The names need several reads of the directory.
func TestReadDirListsLastingFilesOnceWhileOthersAreRemoved(t *testing.T) {
	h := host(t, New(Options{}))
	const files = 400
	name := func(kind string, i int) string { return fmt.Sprintf("%s/%0200d.%s", h.Root, i, kind) }
	for i := range files {
		if err := errors.Join(os.WriteFile(name("log", i), nil, 0o644), os.WriteFile(name("deleted", i), nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	var removing sync.WaitGroup
	defer removing.Wait()
	removing.Go(func() {
		for i := range files {
			os.Remove(name("deleted", i))
		}
	})
	h.Run(func(tk *task.T) {
		for range 10 {
			list, err := h.Disk.ReadDir(tk, h.Root)
			list = slices.DeleteFunc(list, func(in disk.Info) bool { return path.Ext(in.Name) != ".log" })
			if err != nil || len(list) != files || len(slices.Compact(list)) != files {
				t.Errorf("%d names (%v), want %d different ones", len(list), err, files)
			}
		}
	})
}

func TestIgnoresCaseSaysWhetherTwoSpellingsCanCoexist(t *testing.T) {
	h := host(t, New(Options{}))
	if err := os.WriteFile(h.Root+"/name", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	h.Run(func(tk *task.T) {
		alone := disk.IgnoresCase(tk, h.Disk, h.Root+"/name")
		want := errors.Is(os.Mkdir(h.Root+"/NAME", 0o755), os.ErrExist)
		if after := disk.IgnoresCase(tk, h.Disk, h.Root+"/name"); alone != want || after != want {
			t.Errorf("got %v, and %v after creating the other spelling; want %v", alone, after, want)
		}
	})
}
