// Package world starts another simulated world beside a run's own, such as a cluster that is restored from the run's object
// store. That world has no random faults, and the run's checks do not watch it.
package world

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node"
	"seedlog/node/backup/restore"
	"seedlog/node/config"
	"seedlog/node/peer"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/harness"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
	"seedlog/sim/trace"
)

// World is a simulation that continues a run's timeline.
type World struct{ *sim.World }

// Enter starts a world. log may be nil. The caller must call [harness.LeaveWorld] once it has reported its violations, and
// then close the world.
func Enter(r *harness.Run, seed uint64, log *trace.Log, what string) World {
	w := sim.New(seed, sched.Calm(), simnet.Calm(), log)
	harness.EnterWorld(r, w, what)
	return World{w}
}

// Add returns a new machine with an empty disk.
func (w World) Add(name string) *sim.Machine {
	return w.AddMachine(name, simdisk.Config{}, sched.ClockParams{})
}

// Files are the contents of a disk by path, or those of an object store by key.
type Files map[string][]byte

// Objects returns a copy of a world's object store.
func Objects(w *sim.World) Files {
	objects := Files{}
	for _, key := range w.Store.Keys("") {
		objects[key], _ = w.Store.Object(key)
	}
	return objects
}

// WriteWith passes each file to write, in the order of their names.
func (fs Files) WriteWith(write func(name string, data []byte)) {
	for _, name := range slices.Sorted(maps.Keys(fs)) {
		write(name, fs[name])
	}
}

// Settings returns the settings of a broker on the named machine, which may also be a controller. They name no quorum yet.
func Settings(name string, id int32, controller bool) map[string]string {
	s := map[string]string{
		"node.id": fmt.Sprint(id), "log.dirs": "/data", "process.roles": "broker", "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://" + name + ":9092",
	}
	if controller {
		s["process.roles"] += ",controller"
		s["listeners"] += ",CONTROLLER://" + name + ":9093"
	}
	return s
}

// SetQuorum adds the controllers to a node's settings, as static voters or as bootstrap servers. names has their machines by
// node ID.
func SetQuorum(settings map[string]string, static bool, names map[int32]string) {
	var voters, servers []string
	for _, id := range slices.Sorted(maps.Keys(names)) {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", id, names[id]))
		servers = append(servers, names[id]+":9093")
	}
	if static {
		settings["controller.quorum.voters"] = strings.Join(voters, ",")
	} else {
		delete(settings, "controller.quorum.voters")
		settings["controller.quorum.bootstrap.servers"] = strings.Join(servers, ",")
	}
}

// Do runs work as a client's task, and returns its error. It returns another error if the simulation fails, or if work takes
// longer than limit.
func (w World) Do(limit time.Duration, work func(*task.T, Conn) error) error {
	group, network := w.Client("client")
	err := errors.New("a client does not finish")
	done := false
	group.Go("client", func(t *task.T) {
		c := Conn{peer.NewClient(peer.Env{RT: t.Runtime(), Net: network, ClientID: "client"}, "client")}
		defer c.Close()
		err = work(t, c)
		done = true
	})
	w.Run(func() bool { return done }, limit)
	if f := w.Failure(); f != nil {
		return fmt.Errorf("%v", f)
	}
	return err
}

// Stats returns the statistics of a running node. Only a task can ask for them.
func (w World) Stats(m *sim.Machine) (stats node.Stats) {
	_ = w.Do(time.Minute, func(*task.T, Conn) error { // after an error the statistics are empty
		stats, _ = m.Incarnation().Node.Stats()
		return nil
	})
	return stats
}

// ErrInterrupted means that a tool was killed because its time was up.
var ErrInterrupted = errors.New("the command does not finish")

// Tool runs a command on a stopped machine for at most limit, and returns its error.
func (w World) Tool(m *sim.Machine, limit time.Duration, command func(*task.T, disk.Disk) error) error {
	err := ErrInterrupted
	done := false
	kill := m.StartTool("tool", func(t *task.T, d disk.Disk) { err = command(t, d) }, func() { done = true })
	defer kill()
	w.Run(func() bool { return done }, limit)
	if f := w.Failure(); f != nil {
		return fmt.Errorf("%v", f)
	}
	return err
}

// RestoreSpec returns what `seedlog restore` needs to restore a node from the world's store, in a [World.Tool].
func (w World) RestoreSpec(t *task.T, d disk.Disk, cfg *config.Config, brokers []int32) restore.Spec {
	rt := t.Runtime().(*sched.Runtime)
	return restore.Spec{
		Objects: w.Store.Attach(rt), Disk: d, Rand: rt.Rand("restore"), Config: cfg, Brokers: brokers,
		Format: offline.FormatSpec{
			LogDirs: cfg.LogDirs, MetadataLogDir: cfg.MetadataLogDir,
			NodeID: cfg.NodeID, ClusterID: "restored", Voters: offline.NoVoters, Entropy: rt.Entropy("ids"),
		},
	}
}

// Restore restores a node. Unless spec.From is set, it first previews the restore, and sets it for the other nodes.
func Restore(t *task.T, spec *restore.Spec) (report *restore.Report, err error) {
	if spec.From == "" {
		report, err = restore.Preview(t, *spec)
		if err != nil {
			return report, err
		}
		spec.From = report.From
	}
	return restore.Run(t, *spec)
}

// PlanRecovery plans a recovery of the quorum, and confirms that the nodes without an export are lost.
func PlanRecovery(spec offline.RecoverySpec) (*offline.RecoveryPlan, error) {
	plan, err := offline.PlanRecovery(spec)
	if lost, ok := errors.AsType[*offline.LostNodesError](err); ok {
		spec.Lost = lost.Missing
		return offline.PlanRecovery(spec)
	}
	return plan, err
}
