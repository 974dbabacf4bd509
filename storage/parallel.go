package storage

import "seedlog/clock/task"

// each calls fn for every i in [0, n), on at most the given number of concurrent tasks. Once a call has
// failed, it starts no more calls, and returns that first error.
func (d *Dir) each(t *task.T, name string, tasks, n int, fn func(t *task.T, i int) error) error {
	var next, failed task.Int64
	var first error
	group := task.NewGroup(d.env.RT, name+" "+d.path)
	for range min(tasks, n) {
		group.Go(name+" "+d.path, func(t *task.T) {
			for i := next.Add(1) - 1; i < int64(n) && failed.Load() == 0; i = next.Add(1) - 1 {
				if err := fn(t, int(i)); err != nil && failed.Add(1) == 1 {
					first = err
				}
			}
		})
	}
	group.Wait(t)
	return first
}
