package main

import (
	"testing"
	"time"

	"github.com/google/pprof/profile"
)

func TestTheCeilingsComeFromTheBusiestTaskAndLock(t *testing.T) {
	sample := func(task, slot string, cpu time.Duration) *profile.Sample {
		return &profile.Sample{Value: []int64{1, int64(cpu)}, Label: map[string][]string{"task": {task}, "slot": {slot}}}
	}
	scheduler := &profile.Sample{Value: []int64{1, int64(time.Hour)}}
	var u usage
	u.work, u.task = busiestTask(&profile.Profile{Sample: []*profile.Sample{
		sample("pipeline", "0", 3*time.Second), sample("pipeline", "1", 3*time.Second), scheduler,
		sample("copy", "0", 2*time.Second), sample("copy", "0", 2*time.Second), sample("conn", "0", 2*time.Second),
	}})
	u.lock = busiestLock("seconds-held locks class\n0.250000 610 conn.Budget\n0.100000 61 storage.Log\n")
	if task, lock := u.ceiling(u.task), u.ceiling(u.lock); task != "3\tcopy" || lock != "48\tconn.Budget" {
		t.Errorf("the ceilings are %q and %q", task, lock)
	}
}
