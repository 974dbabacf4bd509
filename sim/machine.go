package sim

import (
	"errors"
	"math/rand/v2"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/quorum/offline"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
	"seedlog/sim/simstore"
)

// Machine is a simulated host with a name, a disk and a clock. It runs at most one process (an [Incarnation])
// at a time.
type Machine struct {
	Name string
	Disk *simdisk.Disk
	// Store is the object store that the next process uses. It is World.Store unless the caller replaces it.
	Store *simstore.Store

	world  *World
	number int
	clock  sched.ClockParams
	jumped int64 // the sum of the wall clock's absolute jumps, in milliseconds
	peakMs int64 // the highest wall clock reading before a jump
	inc    *Incarnation
	// Boots is the number of processes that have been started on the machine.
	Boots int

	stopAsked bool             // Stop was called on the newest incarnation
	onExit    *func(err error) // a pointer keeps Machine comparable
}

// OnExit registers a function that is called when a process returns, with its error. It must not wait.
func (m *Machine) OnExit(fn func(err error)) { m.onExit = &fn }

// Incarnation is one process of a machine.
type Incarnation struct {
	Machine *Machine
	Node    *node.Node
	rt      *sched.Runtime
	mount   *simdisk.Mount
	iface   *simnet.Iface
	group   *task.Group
	ended   bool
	err     error
	paused  bool
	// stopping is set once a clean shutdown has been requested.
	stopping bool
}

// AddMachine adds a machine with an empty disk.
func (w *World) AddMachine(name string, dc simdisk.Config, cp sched.ClockParams) *Machine {
	m := &Machine{Name: name, Store: w.Store, world: w, number: len(w.machines), clock: cp}
	dc.Trace = w.Trace
	dc.ID = uint64(m.number)
	dc.Rand = func(stream string) *rand.Rand {
		if stream == "disk/latency" || stream == "disk/order" {
			return w.Sched.Noise(name + "/" + stream)
		}
		return w.Sched.Timed(name + "/" + stream)
	}
	m.Disk = simdisk.New(dc)
	m.Disk.Watch(func(c simdisk.Change) {
		for _, fn := range w.onDisk {
			fn(m, c)
		}
	})
	w.machines = append(w.machines, m)
	return m
}

// Incarnation is the running process, or nil.
func (m *Machine) Incarnation() *Incarnation { return m.inc }

// Up reports whether the machine has a process that has not exited.
func (m *Machine) Up() bool { return m.inc != nil && !m.inc.ended }

// Ready reports whether the process serves clients.
func (m *Machine) Ready() bool { return m.Up() && m.inc.Node.Ready().IsSet() }

// Addr is where the broker listens.
func (m *Machine) Addr() string { return m.Name + ":9092" }

// Boot starts a process on the machine. The previous one must have ended.
func (m *Machine) Boot(cfg *config.Config) *Incarnation {
	if m.inc != nil {
		panic("sim: " + m.Name + " boots while a process runs")
	}
	w := m.world
	m.Boots++
	m.stopAsked = false
	rt := w.Sched.NewRuntime(m.Name, m.clock)
	inc := &Incarnation{Machine: m, rt: rt, mount: m.Disk.Mount(rt), iface: w.Net.Attach(rt)}
	m.inc = inc
	inc.group = task.NewGroup(rt, m.Name)
	rt.Account("files pinned for sending", func() (held, needed int64) { return int64(inc.mount.PinnedFiles()), 0 })
	inc.Node = node.New(node.Host{
		RT: rt, Disk: inc.mount, Net: inc.iface, Rand: rt.Rand, Entropy: rt.Entropy("ids"),
		Events: sink{m, rt.Dead}, Format: true, Objects: m.Store.Attach(rt), Release: "simulated",
	}, *cfg)
	inc.group.Go("node", func(t *task.T) {
		err := inc.Node.Run(t)
		if !rt.Dead() {
			if err == nil {
				inc.checkReleased()
			}
			inc.ended = true
			inc.err = err
			if m.onExit != nil {
				(*m.onExit)(err)
			}
		}
	})
	return inc
}

// Accounts lists the resources that the process must give back; see task.Account.
func (i *Incarnation) Accounts() []sched.Account { return i.rt.Accounts() }

// checkReleased fails the run if a process that has stopped cleanly still holds anything.
func (i *Incarnation) checkReleased() {
	for _, a := range i.Accounts() {
		if held, _ := a.Read(); held != 0 {
			task.Violated(i.rt, "clean-stop", "%s: %d are held after a clean stop", a.Name, held)
		}
	}
}

// Format formats the machine's directories, as an operator does before the first start.
func (m *Machine) Format(spec offline.FormatSpec) (err error) {
	ended := false
	m.StartFormat(spec, func(e error) {
		ended = true
		err = e
	})
	if !m.world.Run(func() bool { return ended }, time.Minute) && err == nil {
		err = errors.New("sim: formatting does not end")
	}
	return err
}

// StartFormat starts formatting the machine's directories, and calls done with the result.
func (m *Machine) StartFormat(spec offline.FormatSpec, done func(err error)) {
	w := m.world
	rt := w.Sched.NewRuntime(m.Name, m.clock)
	mount := m.Disk.Mount(rt)
	spec.Entropy = rt.Entropy("format")
	task.NewGroup(rt, m.Name+"/format").Go("format", func(t *task.T) {
		spec.UnixMilli = t.UnixMilli()
		_, err := offline.Format(t, mount, spec)
		w.Sched.At(w.Now(), func() {
			mount.Kill()
			rt.Kill()
			done(err)
		})
	})
}

// Ended reports whether the process has exited, and returns its error.
func (i *Incarnation) Ended() (bool, error) { return i.ended, i.err }

// Runtime returns the process's runtime, which knows the lengths of its timeouts.
func (i *Incarnation) Runtime() task.Runtime { return i.rt }

// Tasks is the number of tasks of the process that have not ended.
func (i *Incarnation) Tasks() int { return i.rt.Tasks() }

// OpenFiles lists the process's open files by the paths they were opened with.
func (i *Incarnation) OpenFiles() []string { return i.mount.OpenFiles() }

// OpenNow lists the process's open files by their current paths.
func (i *Incarnation) OpenNow() []string { return i.mount.OpenNow() }

// Kill ends the process as kill -9 does. Its writes survive, even if they were not synced.
func (m *Machine) Kill() { m.end(false) }

// PowerLoss ends the process and loses a random part of the unsynced data.
func (m *Machine) PowerLoss() { m.end(true) }

func (m *Machine) end(power bool) {
	inc := m.inc
	m.peakMs = m.LatestUnixMilli()
	m.inc = nil
	// Shut down the disk and the network before inc.rt.Kill. The caller may be a task of the process being killed,
	// and then that call never returns.
	if power {
		m.Disk.PowerLoss()
	} else {
		m.Disk.Kill()
	}
	if inc != nil {
		m.clock = inc.rt.Clock()
		inc.iface.Kill(power)
		inc.rt.Kill()
	}
}

// Stop requests a clean shutdown. [Incarnation.Ended] reports when it is complete.
func (m *Machine) Stop() {
	if m.Up() {
		m.inc.stopping = true
		m.stopAsked = true
		m.inc.Node.Stop()
	}
}

// StopWithCluster is like Stop, but the node hands nothing over; see [node.Node.StopWithCluster].
func (m *Machine) StopWithCluster() {
	if m.Up() {
		m.inc.Node.StopWithCluster()
		m.Stop()
	}
}

// Stopping reports whether the process was asked to stop and has not ended.
func (m *Machine) Stopping() bool { return m.Up() && m.inc.stopping }

// Connections returns the number of the process's connections, including those that it has not accepted yet.
func (m *Machine) Connections() int {
	if m.inc == nil {
		return 0
	}
	return m.inc.iface.Connections()
}

// ConnectionsFrom counts the process's connections that were dialled by matching machines.
func (m *Machine) ConnectionsFrom(match func(machine string) bool) int {
	if m.inc == nil {
		return 0
	}
	return m.inc.iface.From(match)
}

// StopAsked reports whether the newest incarnation was asked to stop.
func (m *Machine) StopAsked() bool { return m.stopAsked }

// Reap removes a process that has exited, and releases its tasks, files and connections.
func (m *Machine) Reap() {
	if m.inc != nil && m.inc.ended {
		m.end(false)
	}
}

// Pause stops the process where it is, as SIGSTOP does.
func (m *Machine) Pause() {
	if m.Up() && !m.inc.paused {
		m.inc.paused = true
		m.inc.rt.Pause()
	}
}

// Paused reports whether the process is paused.
func (m *Machine) Paused() bool { return m.Up() && m.inc.paused }

// Resume lets a paused process go on.
func (m *Machine) Resume() {
	if m.inc != nil && m.inc.paused {
		m.inc.paused = false
		m.inc.rt.Resume()
	}
}

// Jump moves the machine's wall clock forward by ms milliseconds, or back if ms is negative.
func (m *Machine) Jump(ms int64) {
	m.jumped += max(ms, -ms)
	m.peakMs = m.LatestUnixMilli()
	if m.Up() {
		m.inc.rt.Jump(ms)
	} else {
		m.clock.SkewMs += ms
	}
}

// UnixMilli is the wall clock of the running process, or 0 if there is none.
func (m *Machine) UnixMilli() int64 {
	if m.inc == nil {
		return 0
	}
	return m.inc.rt.UnixMilli()
}

// LatestUnixMilli returns the highest reading of the wall clock so far.
func (m *Machine) LatestUnixMilli() int64 { return max(m.peakMs, m.UnixMilli()) }

// JumpedMs returns the sum of the absolute sizes of all wall clock jumps.
func (m *Machine) JumpedMs() int64 { return m.jumped }

// Audit runs the node's registered assertions that hold only while the node is idle. It does nothing and returns false unless
// the node is serving and idle.
func (m *Machine) Audit() (idle bool) { return m.auditable() && m.inc.rt.AuditIfIdle() }

// Nudge checks that no task of an idle node sleeps on work; see [sched.Runtime.NudgeIfIdle]. Call it from a callback.
func (m *Machine) Nudge() (tasks int, err error) {
	if !m.auditable() {
		return 0, nil
	}
	return m.inc.rt.NudgeIfIdle()
}

// NudgeNewWaits is like Nudge, for the waits that have just begun; see [sched.Runtime.NudgeNewWaits].
func (m *Machine) NudgeNewWaits() (tasks int, err error) {
	if !m.auditable() {
		return 0, nil
	}
	return m.inc.rt.NudgeNewWaits()
}

func (m *Machine) auditable() bool { return m.Ready() && !m.inc.stopping && !m.inc.mount.Busy() }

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
