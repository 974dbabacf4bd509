package storage

import "seedlog/clock/task"

// each calls fn for every i in [0, n), on at most the given number of concurrent tasks. Once a call has
// failed, it starts no more calls, and returns that first error.
func (d *Dir) each(t *task.T, name string, tasks, n int, fn func(t *task.T, i int) error) error {
	var failed task.Int64
	var first error
	task.Spread(t, name+" "+d.path, tasks, tasks, n, func(t *task.T, i int) {
		if failed.Load() > 0 {
			return
		}
		if err := fn(t, i); err != nil && failed.Add(1) == 1 {
			first = err
		}
	})
	return first
}
