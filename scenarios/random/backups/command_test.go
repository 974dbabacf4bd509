package backups

import (
	"math/rand/v2"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/backup/restore"
	"seedlog/scenarios/harness"
	"seedlog/sim/sched"
	"seedlog/sim/simstore"
)

func TestARestoreMustEndOnceItsStoreWorks(t *testing.T) {
	for _, c := range []struct {
		name  string
		pause time.Duration // after each request
		ends  bool
	}{
		{"delayed only by lost requests", 0, true},
		{"slow by itself", time.Second, false},
	} {
		harness.Execute(harness.Scenario{Name: "slow-restore", Run: func(r *harness.Run) {
			s := &Scenario{r: r, rng: rand.New(rand.NewPCG(1, 1))}
			restore := s.newSpare()
			restore.source.SetFault(restore.machine.Name, simstore.Hang, 4)
			restore.machine.StartTool("restore", func(t *task.T, _ disk.Disk) {
				store := restore.source.Attach(t.Runtime().(*sched.Runtime))
				for range 1000 {
					_, _, _ = store.List(t, "", "", t.Now().Add(10*time.Second)) // only the time matters
					t.Sleep(t.Now().Add(c.pause))
				}
				restore.ended = s.now()
			}, func() {})

			if got := s.finish(restore); got != c.ends || r.Verdict.OK() != c.ends {
				t.Errorf("%s: finish returns %t with the verdict %v, want %t", c.name, got, r.Verdict, c.ends)
			}
		}}, harness.Options{Seed: 1}, false)
	}
}

func TestOnlyTheEndOfAGapMayRiseAfterADryRun(t *testing.T) {
	previewed := restore.Lost{Topic: "table", Start: 216, End: 135_256}
	for _, c := range []struct {
		name       string
		start, end int64
		passes     bool
	}{
		{"the same gap", 216, 135_256, true},
		{"a later end", 216, 140_000, true},
		{"an earlier end", 216, 135_255, false},
		{"another start", 217, 140_000, false},
	} {
		if got := gapAsPreviewed(restore.Lost{Topic: "table", Start: c.start, End: c.end}, previewed); got != c.passes {
			t.Errorf("%s: got %t, want %t", c.name, got, c.passes)
		}
	}
}
