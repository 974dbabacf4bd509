package maintenance

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/harness"
	common "seedlog/scenarios/operator"
)

// returnWithin is how soon a broker that is back in sync must lead its partitions again.
const returnWithin = 30 * time.Second

// work is the progress of a day's planned work.
type work struct{ finished bool }

func (w *work) done() bool { return w.finished }

// operator does planned work, and checks that each step has its effect.
type operator struct {
	*common.Operator
	app *application
}

// step is one kind of planned work. It reports whether it completed.
type step struct {
	name string
	do   func(*operator) bool
}

// addOperators adds an operator who takes a few random steps. In some runs, a second one holds elections meanwhile.
func addOperators(a *applications, rng *rand.Rand) *work {
	w := new(work)
	steps := 2 + rng.IntN(3)
	a.add(rng, "operator", func(t *task.T, app *application) {
		o := newOperator(t, app)
		for ; steps > 0 && sleep(t, o.Rand, 200*time.Millisecond, 4*quietPause) && !o.Enough(); steps-- {
			s := o.drawStep()
			o.Take(s.name, func() bool { return s.do(o) })
		}
		w.finished = true
	})

	if rng.IntN(4) == 0 {
		a.add(rng, "elector", func(t *task.T, app *application) {
			for o := newOperator(t, app); sleep(t, o.Rand, 500*time.Millisecond, 5*time.Second) && !o.Enough(); {
				o.ElectPreferred()
			}
		})
	}
	return w
}

func newOperator(t *task.T, app *application) *operator {
	app.library = libclient.Java
	return &operator{&common.Operator{Env: app.env, Run: app.r, T: t}, app}
}

func (o *operator) drawStep() step {
	steps := []step{
		{"rolling-restart", (*operator).roll}, {"zone-restart", (*operator).restartZone},
		{"leader-move", (*operator).moveLeader}, {"reassignment", (*operator).replaceReplica}, {"growth", (*operator).grow},
	}
	if len(o.Run.BrokerNodes) > 3 {
		steps = append(steps, step{"broker-renewal", (*operator).renewBroker}, step{"replica-drop", (*operator).dropLeader})
	}
	if o.Run.Cluster.Dynamic {
		steps = append(steps, step{"controller-renewal", (*operator).renewController})
	}
	return steps[o.Rand.IntN(len(steps))]
}

// roll restarts up to three nodes, one after the other.
func (o *operator) roll() bool {
	order := o.Rand.Perm(len(o.Run.Servers))[:1+o.Rand.IntN(3)]
	for _, i := range order {
		if !o.restart(o.Run.Servers[i]) {
			return false
		}
	}
	return o.Rand.IntN(2) == 0 || o.awaitLeaderships(o.Run.Servers[order[0]])
}

// restartZone restarts all brokers of a zone together, if the cluster can spare them. Otherwise it restarts one.
func (o *operator) restartZone() bool {
	first := o.AnyBroker()
	zone := slices.DeleteFunc(slices.Clone(o.Run.BrokerNodes), func(s *harness.Server) bool { return s.Rack != first.Rack })
	inZone := func(id int32) bool { return o.Run.Servers[id-1].Rack == first.Rack }
	twice := func(p *cluster.Partition) bool {
		i := slices.IndexFunc(p.Replicas, inZone)
		return i >= 0 && slices.ContainsFunc(p.Replicas[i+1:], inZone)
	}
	voters := slices.DeleteFunc(slices.Clone(zone), func(s *harness.Server) bool { return !s.Voter })
	if len(voters) > 1 || slices.ContainsFunc(o.Run.Cluster.Partitions(), twice) {
		return o.restart(first)
	}
	return o.restart(zone...)
}

// restart stops the nodes and starts them again. It often adds partitions while they are down.
func (o *operator) restart(nodes ...*harness.Server) bool {
	down := func() bool {
		if o.Rand.IntN(2) == 0 {
			return o.grow()
		}
		return sleep(o.T, o.Rand, 10*time.Millisecond, 2*time.Second)
	}
	return o.Restart(nodes, down) && o.AwaitHealth()
}

// awaitLeaderships checks that a restarted node gets its leaderships back by itself.
func (o *operator) awaitLeaderships(s *harness.Server) bool {
	elsewhere := func(p *cluster.Partition) bool { return p.Replicas[0] == s.ID && p.Leader != s.ID }
	for until := o.T.Now().Add(returnWithin); !o.Enough() && o.T.Sleep(o.T.Now().Add(200*time.Millisecond)); {
		partitions := o.Run.Cluster.Partitions()
		i := slices.IndexFunc(partitions, elsewhere)
		if i < 0 {
			return true
		}
		if o.T.Now() > until {
			o.Rec.Failf(checker.PreferredLeaderReturns, partitions[i].Name(), "is not led by broker %d, which has been in sync for %v", s.ID, returnWithin)
			break
		}
	}
	return false
}

// anyPartition returns a random partition, usually one that the applications keep writing to.
func (o *operator) anyPartition() *cluster.Partition {
	partitions := o.Run.Cluster.Partitions()
	if o.Rand.IntN(3) > 0 {
		partitions = slices.DeleteFunc(partitions, func(p *cluster.Partition) bool { return p.Topic != "events" })
	}
	return partitions[o.Rand.IntN(len(partitions))]
}

// moveLeader makes another replica the preferred leader, and elects it.
func (o *operator) moveLeader() bool {
	p := o.anyPartition()
	return o.Reassign(p, append(slices.Clone(p.Replicas[1:]), p.Replicas[0])) && o.ElectPreferred()
}

// replaceReplica moves the leader's replica to another broker of its zone, if there is one. It often throttles the copy.
func (o *operator) replaceReplica() bool {
	p := o.anyPartition()
	for _, i := range o.Rand.Perm(len(o.Run.BrokerNodes)) {
		if s := o.Run.BrokerNodes[i]; s.Rack == o.Run.Servers[p.Leader-1].Rack && !slices.Contains(p.Replicas, s.ID) {
			target := slices.Clone(p.Replicas)
			target[slices.Index(target, p.Leader)] = s.ID
			defer o.ThrottleMoves(200, 2000)() // so low that the first fetch exceeds it
			return o.Reassign(p, target)
		}
	}
	return true
}

// dropLeader adds a replica, and then removes the leader's. The controller completes that second reassignment at once.
func (o *operator) dropLeader() bool {
	p := o.anyPartition()
	spare := slices.IndexFunc(o.Run.BrokerNodes, func(s *harness.Server) bool { return !slices.Contains(p.Replicas, s.ID) })
	wider := append(slices.Clone(p.Replicas), o.Run.BrokerNodes[spare].ID)
	if !o.Reassign(p, wider) {
		return false
	}
	leader := o.Run.Cluster.Partition(p.Name()).Leader
	return o.Reassign(p, slices.DeleteFunc(wider, func(id int32) bool { return id == leader })) && o.rebalance()
}

// renewBroker removes a broker from the cluster, and adds it again.
func (o *operator) renewBroker() bool {
	return o.RenewBroker(o.AnyBroker(), o.grow) && o.AwaitHealth() && o.rebalance()
}

// renewController removes a voter from the quorum, and adds it again.
func (o *operator) renewController() bool {
	voters := slices.DeleteFunc(slices.Clone(o.Run.Servers), func(s *harness.Server) bool { return !s.Voter })
	return o.RenewController(voters[o.Rand.IntN(len(voters))])
}

// rebalance runs the planner, which must leave each partition in as many zones as possible.
func (o *operator) rebalance() bool {
	if !o.Balance() {
		return false
	}
	for _, p := range o.Run.Cluster.Partitions() {
		checkSpan(o.Run, p.Name(), p.Replicas, openZones(o.Run.BlackBox.Image))
	}
	return true
}

// grow creates a topic or adds a partition, and writes to the new partitions at once.
func (o *operator) grow() bool {
	var added []libclient.Partition
	if o.Rand.IntN(3) == 0 {
		c := o.app.newClient()
		added = append(added, c.AddPartition(o.T, o.app.partitions[0].Topic))
		c.Close()
	} else {
		topic, configs := newTopic(o.app.name("topic"), 1+o.Rand.Int32N(4), 3)
		if client.Create(o.T, &o.Env, topic, configs) != nil {
			return false
		}
		added = partitionsOf(topic)
	}
	o.app.partitions = append(slices.Clip(o.app.partitions), added...)

	producer := o.app.newProducer(o.T, "")
	defer producer.Close()
	began := o.app.now()
	for _, p := range added {
		producer.Send(o.T, p, o.T.UnixMilli(), contract.Record{ID: o.app.name("r")})
	}
	producer.Flush(o.T, 0)
	o.app.check(o.Name, firstWrite, began)
	return true
}
