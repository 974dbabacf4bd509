package disaster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/world"
	"seedlog/sim"
)

// stepTimeout is the simulated time that one step of the quorum recovery may take.
const stepTimeout = 3 * time.Minute

// drill is the separate simulation in which the quorum is recovered after a run.
type drill struct {
	*Check
	world                 world.World
	nodes, survived, lost []*machine
	plan                  *offline.RecoveryPlan
	// logs holds the records that the partitions must serve after the recovery. kept lists the folders that must
	// not be deleted.
	logs []*expectedLog
	kept []keptFolder
	// gapSize is the size of the offset gap that the operator asks for.
	gapSize int64
	// settings override those that the nodes get by default.
	settings map[string]string
}

type machine struct {
	*sim.Machine
	server *harness.Server
	config *config.Config
	// The machine's files as they were before the recovery.
	before world.Files
}

// newDrill creates the drill's simulation. Its seed differs from the run's, or its nodes would generate the
// same random IDs again.
func newDrill(c *Check) *drill {
	d := &drill{Check: c, world: world.Enter(c.r, c.rng.Uint64(), nil, "a new cluster starts from copies of the disks")}
	c.bucket.objects.WriteWith(d.world.Store.Set)
	for _, s := range c.r.Servers {
		name := s.Name
		if c.moved {
			name = "moved-" + name
		}
		m := &machine{Machine: d.world.Add(name), server: s}
		if x := c.survivors[s.ID]; x != nil {
			m.before, d.survived = x.files, append(d.survived, m)
		} else {
			m.before, d.lost = copyOf(s.Disk), append(d.lost, m)
		}
		m.before.WriteWith(m.Disk.WriteFile)
		d.nodes = append(d.nodes, m)
	}
	return d
}

func (d *drill) run() error {
	return runSteps(
		d.configureAll, d.makePlan, d.recoverSurvivors, d.expectLogs, d.readLogs, d.checkNumbers, d.addReaders, d.writeLogs,
		d.refuseOldNodes, d.rejoin, d.awaitSync, d.readLogs, d.compareReplicas, d.checkKept, d.checkBucket, d.replaceVoter,
	)
}

// runSteps calls the steps in order, until one fails.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) planText() string {
	if d.plan == nil {
		return "none"
	}
	return fmt.Sprintf("log of node %d, voters %v, lost %v", d.plan.Survivors[0].NodeID, d.plan.Voters, d.plan.Lost)
}

func (m *machine) isController() bool { return m.server.Config.IsController }

func (d *drill) configureAll() (err error) {
	for _, m := range d.nodes {
		err = errors.Join(err, d.configure(m, len(m.server.Config.Voters) > 0 || (d.r.Cluster != nil && !d.r.Cluster.Dynamic)))
	}
	return err
}

// configure sets m's configuration. If the bool argument is true, the configuration lists static voters.
// Otherwise it lists the quorum's bootstrap servers.
func (d *drill) configure(m *machine, static bool) (err error) {
	props := world.Settings(m.Name, m.server.ID, m.isController())
	maps.Copy(props, map[string]string{
		"log.dirs": strings.Join(m.server.Config.LogDirs, ","), "controller.quorum.auto.join.enable": "true",
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS", "log.retention.ms": "-1",
		"broker.heartbeat.interval.ms": "500", "broker.session.timeout.ms": "2000", "replica.fetch.backoff.ms": "200",
		"remote.log.storage.system.enable": fmt.Sprint(d.r.Tiers != nil), "remote.log.manager.task.interval.ms": "500",
	})
	controllers := map[int32]string{}
	for _, o := range d.nodes {
		if o.isController() {
			controllers[o.server.ID] = o.Name
		}
	}
	world.SetQuorum(props, static, controllers)
	maps.Copy(props, d.settings)
	m.config, _, err = config.Parse(props)
	return err
}

// await runs the simulation until pending() returns nil, for at most stepTimeout. It fails early if a
// surviving node exits.
func (d *drill) await(pending func() error) error {
	for until := d.world.Now().Add(stepTimeout); ; d.world.Run(nil, 100*time.Millisecond) {
		if f := d.world.Failure(); f != nil {
			return fmt.Errorf("%v", f)
		}
		for _, m := range d.survived {
			if inc := m.Incarnation(); inc != nil && !m.Up() {
				_, err := inc.Ended()
				return fmt.Errorf("%s has exited: %v", m.Name, err)
			}
		}
		if err := pending(); err == nil || d.world.Now() >= until {
			return err
		}
	}
}

// do runs work as a client task, and waits for it to return. No surviving node may exit meanwhile.
func (d *drill) do(work func(t *task.T, c world.Conn) error) error {
	err := d.world.Do(stepTimeout, work)
	return cmp.Or(d.await(func() error { return nil }), err)
}

func (d *drill) awaitReady(nodes []*machine) error {
	return d.await(func() error {
		for _, m := range nodes {
			if !m.Ready() {
				_, err := m.Incarnation().Ended()
				return fmt.Errorf("%s is not ready: %v", m.Name, err)
			}
		}
		return nil
	})
}

// image returns the current metadata image of the first surviving node.
func (d *drill) image() *meta.Image { return d.world.Stats(d.survived[0].Machine).Metadata }
