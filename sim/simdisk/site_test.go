package simdisk

import (
	"slices"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
)

func TestSitesLeaveOutTheDisksHelpers(t *testing.T) {
	for function, want := range map[string]bool{
		"seedlog/sim/simdisk.(*Mount).meta": true, "seedlog/sim/simdisk.(*Mount).Rename": false, "seedlog/storage.(*Log).roll": false,
	} {
		if got := isHelper(function); got != want {
			t.Errorf("%s: got %v, want %v", function, got, want)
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
