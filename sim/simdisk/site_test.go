package simdisk

import (
	"slices"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

func TestFunctionNamesDoNotDependOnPackagesOrInlining(t *testing.T) {
	for full, want := range map[string]string{
		"seedlog/storage.(*Log).roll":                       "roll",
		"seedlog/storage/internal/segment.(*Segment).roll":  "roll",
		"seedlog/storage.retryDisk.Open":                    "Open",
		"seedlog/storage.each[...]":                         "each",
		"seedlog/storage.(*cache[...]).crc32":               "crc32",
		"seedlog/storage.(*Log).roll.func1":                 "",
		"seedlog/storage.(*Log).Append.(*Log).roll.func2.1": "",
		"seedlog/storage.(*Log).roll-range1":                "",
		"seedlog/storage.(*Log).roll.deferwrap1":            "",
		"seedlog/sim/simdisk.(*Mount).meta":                 "",
		"seedlog/sim/simdisk.(*Mount).Rename":               "Rename",
		"runtime.corostart":                                 "",
	} {
		if got := functionName(full); got != want {
			t.Errorf("%s: got %q, want %q", full, got, want)
		}
	}
}

func commonStat(tk *task.T, d *Mount) error { _, err := d.Stat(tk, "/data"); return err }

func rareStat(tk *task.T, d *Mount) error {
	return func() error { _, err := d.Stat(tk, "/data"); return err }()
}

func TestAChooserTellsCallSitesApart(t *testing.T) {
	m := newMachine(t, 1, Config{})
	var sites []string
	m.d.SetChooser([]Fault{NameError}, func(c Call) bool {
		sites = append(sites, c.Site)
		return strings.HasPrefix(c.Site, "Stat<rareStat")
	})
	m.boot(t, func(tk *task.T, d *Mount) {
		isErr(t, "common site", commonStat(tk, d), nil)
		isErr(t, "common site on another line", commonStat(tk, d), nil)
		isErr(t, "rare site", rareStat(tk, d), disk.ErrIO)
		m.d.CalmDown()
		isErr(t, "rare site after calming down", rareStat(tk, d), nil)
	})
	if len(sites) != 3 || len(slices.Compact(sites)) != 2 {
		t.Errorf("the sites are %q, want one twice and another once", sites)
	}
}
