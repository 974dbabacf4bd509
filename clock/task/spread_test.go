package task_test

import (
	"slices"
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
)

func inTask(fn func(t *task.T)) {
	done := make(chan struct{})
	task.NewGroup(live.New(live.Options{}), "test").Go("caller", func(t *task.T) {
		defer close(done)
		fn(t)
	})
	<-done
}

func TestALoopWithoutSyncsStaysInItsTaskAndAllocatesNothing(t *testing.T) {
	inTask(func(caller *task.T) {
		elsewhere := false
		step := func(tk *task.T, _ int) { elsewhere = elsewhere || tk != caller }
		allocations := testing.AllocsPerRun(10, func() {
			task.Overlap(caller, "step", 100, step)
			task.OverlapByKey(caller, "step", 100, func(i int) int { return i }, step)
			task.Spread(caller, "step", 1, task.DiskTasks, 100, step)
		})
		if elsewhere || allocations > 0 {
			t.Errorf("steps in other tasks: %v; allocations: %v", elsewhere, allocations)
		}
	})
}

func TestALoopThatSyncsRunsEveryStepOnceEvenIfStopped(t *testing.T) {
	for _, least := range []int{1, 2, task.DiskTasks} {
		inTask(func(caller *task.T) {
			calls := make([]int, 100)
			caller.Group().Stop()
			task.Spread(caller, "step", least, task.DiskTasks, len(calls), func(tk *task.T, i int) {
				tk.NoteSync()
				calls[i]++
			})
			if slices.Min(calls) != 1 || slices.Max(calls) != 1 {
				t.Errorf("beginning with %d tasks, the calls of each step: %v", least, calls)
			}
		})
	}
}
