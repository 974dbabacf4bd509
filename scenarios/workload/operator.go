package workload

import (
	"math/rand/v2"
	"time"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/operator"
)

func drawOperators(r *harness.Run, c *Clients) {
	if !r.Profile.Draws(r.Rand("operators"), harness.Operators, 1) {
		return
	}
	if r.Cluster != nil {
		c.AddOperators(r.Choices, r)
	} else {
		drawDirMoves(r, c)
	}
}

// AddOperators adds the clients that administer a cluster.
func (w *Clients) AddOperators(rng *rand.Rand, r *harness.Run) {
	drawOperator(rng, r, w)
	drawDirMoves(r, w)
	drawUpgrader(r, w)
	drawRaise(r, w)
}

// drawOperator adds, in most runs, a client that elects leaders, reassigns partitions and changes voters.
func drawOperator(rng *rand.Rand, r *harness.Run, w *Clients) {
	if rng.IntN(3) > 0 || r.Profile != nil || r.Cluster.Voting != harness.FixedVoters {
		topics := r.Topics
		times, pace := 5+rng.IntN(30), r.Pace(rng, 100*time.Millisecond, 4*time.Second)
		w.addOperator(r, "operator", 5*time.Second, func(o *operator.Operator) { o.Meddle(topics, times, pace) })
	}
}

// addOperator adds a client with the given request timeout that acts as an operator.
func (w *Clients) addOperator(r *harness.Run, text string, timeout time.Duration, work func(*operator.Operator)) {
	e, group := r.Env(timeout)
	w.Add(group, text, func(t *task.T) { work(&operator.Operator{Env: e, Run: r, T: t}) })
}

// addFeatureChanger adds an operator who only changes feature levels.
func (w *Clients) addFeatureChanger(r *harness.Run, text string, times int, pace time.Duration, features ...client.Feature) {
	w.addOperator(r, text, 5*time.Second, func(o *operator.Operator) { o.ChangeFeatures(times, pace, features...) })
}

// drawRaise may add a client that raises kraft.version to 1. It does so in half of the runs that have a static
// quorum, unless voters may lose their disks.
func drawRaise(r *harness.Run, w *Clients) {
	rng := r.Rand("raise")
	if r.Cluster.Dynamic || r.Cluster.Voting == harness.ReplacedVoters || r.BlackBox != nil || rng.IntN(2) == 0 {
		return
	}
	raised := client.Feature{Name: meta.KRaftVersionFeature, Min: 1, Max: 1}
	w.addFeatureChanger(r, "raiser", 1+rng.IntN(8), r.Pace(rng, 200*time.Millisecond, 10*time.Second), raised)
}

// drawUpgrader adds a client that raises and lowers feature levels, if the cluster has mixed builds.
func drawUpgrader(r *harness.Run, w *Clients) {
	if !r.Cluster.Mixed {
		return
	}
	rng := r.Rand("upgrader's work")
	w.addFeatureChanger(r, "upgrader", 5+rng.IntN(20), r.Pace(rng, 200*time.Millisecond, 3*time.Second), r.Cluster.Features...)
}

// drawDirMoves may add a client that moves replicas between log directories, if the brokers have several.
func drawDirMoves(r *harness.Run, w *Clients) {
	rng := r.Rand("directory moves")
	dirs := r.Servers[0].Recovery.LogDirs
	if len(dirs) < 2 || rng.IntN(len(dirs)) == 0 {
		return
	}
	if len(dirs) > 2 && r.Focus == "" && rng.IntN(2) == 0 {
		r.Focus = "unreadable-dir"
	}
	topics := r.Topics
	times, pace := 10+rng.IntN(60), r.Pace(rng, 50*time.Millisecond, 2*time.Second)
	cordoned := func(s *harness.Server) bool { return s == w.cordoned }
	w.addOperator(r, "directory-mover", 5*time.Second, func(o *operator.Operator) { o.MoveBetweenDirs(topics, times, pace, cordoned) })
}
