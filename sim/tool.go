package sim

import (
	"seedlog/clock/task"
	"seedlog/disk"
)

// StartTool runs a program on the machine's disk, as an operator does while the node is stopped. It returns a
// function that kills the program. The done callback is called when the program returns or is killed.
func (m *Machine) StartTool(name string, run func(t *task.T, d disk.Disk), done func()) (kill func()) {
	w := m.world
	rt := w.Sched.NewRuntime(m.Name, m.clock)
	mount := m.Disk.Mount(rt)
	kill = func() {
		if !rt.Dead() {
			mount.Kill()
			rt.Kill()
			done()
		}
	}
	task.NewGroup(rt, m.Name+"/"+name).Go(name, func(t *task.T) {
		run(t, mount)
		w.Sched.At(w.Now(), kill)
	})
	return kill
}
