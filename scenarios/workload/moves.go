package workload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/controller/placement"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/operator"
)

// moves runs reassignment plans in a third of the cluster runs. The plans are started by the controller's
// automatic rebalancing, by an operator client, or by both.
type moves struct {
	automatic bool
	// balances is set if automatic rebalancing must have finished by the end of the run.
	balances bool
	// operated is the broker that the operator may leave cordoned, or nil.
	operated *harness.Server
}

const moveRate = "reassignment.throttled.rate"

func (w *moves) setup(r *harness.Run, c *Clients) {
	rng := r.Rand("planned moves")
	if len(r.BrokerNodes) < 2 || len(r.Topics) == 0 || !r.Profile.Draws(rng, harness.PlannedMoves, 3) {
		return
	}
	for _, topic := range r.Topics { // treat every partition as replicated, because even a sole replica has a follower while it moves
		for i := range topic.Partitions {
			r.Rec.Replicate(r.Rec.Log(topic.Name, topic.ID, i), true)
		}
	}
	kind := rng.IntN(3)
	w.automatic = kind > 0
	if w.automatic {
		w.enable(r, rng)
	}
	if kind < 2 {
		w.addOperator(r, rng, c)
	} else if rng.IntN(2) == 0 { // moves are slower than the producers until the faults end
		alterBroker(r, "", moveRate, new(fmt.Sprint(harness.LogUniform[int64](rng, 10, 2000))))
		r.AfterFaults(func() { alterBroker(r, "", moveRate, nil) })
	}
}

func (w *moves) enable(r *harness.Run, rng *rand.Rand) {
	w.balances = rng.IntN(3) > 0
	percentage := 0
	if !w.balances {
		percentage = rng.IntN(101)
	}
	r.EnableFault("automatic-move")
	setAutoRebalance(r, [][2]string{
		{"interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 100, 2000))},
		{"dead.broker.timeout.ms", fmt.Sprint(harness.LogUniform[int64](rng, 10, 5000))},
		{"max.moves", fmt.Sprint(harness.LogUniform[int64](rng, 1, 8))},
		{"imbalance.percentage", strconv.Itoa(percentage)},
		{"exclude.topics", operator.UnmovedTopic},
		{"enable", "true"},
	})
}

func setAutoRebalance(r *harness.Run, settings [][2]string) {
	for _, s := range settings {
		alterBroker(r, "", "auto.replica.rebalance."+s[0], &s[1])
	}
}

func alterBroker(r *harness.Run, broker, name string, value *string) {
	eventually(r, checker.MetadataMatchesLog, func(t *task.T, e *client.Env) error {
		req := wire.ChangeConfig(1, kmsg.ConfigResourceTypeBroker, broker, name, value)
		resp, ok := e.Ask(t, oneOf(e.Rand, r.BrokerNodes...).Addr(), req)
		if !ok || resp.Resources[0].ErrorCode != 0 {
			return fmt.Errorf("%s cannot be changed: %+v", name, resp)
		}
		return nil
	})
}

func (w *moves) addOperator(r *harness.Run, rng *rand.Rand, c *Clients) {
	s := oneOf(rng, r.BrokerNodes...)
	possible := []operator.Procedure{operator.Rebalance(), operator.Resize()}
	cordoning := len(possible) // procedures at this index or later cordon the broker s or one of its log directories
	if len(r.BrokerNodes) > 3 {
		possible = append(possible, operator.Decommission(s), operator.Decommission(s))
	}
	if dirs := s.Recovery.LogDirs; len(dirs) > 1 {
		possible = append(possible, operator.CordonDirectory(s, dirs[0]), operator.CordonDirectory(s, dirs[1]))
	}
	at := rng.IntN(len(possible))
	p := possible[at]
	if at >= cordoning {
		w.operated = s
		c.cordoned = s
	}
	r.EnableFault(p.Name)
	c.addOperator(r, p.Name, 3*time.Second, func(o *operator.Operator) { o.Work(p) })
}

// finishMoves removes the cordon, waits for automatic rebalancing to finish and then disables it, so that later
// checks find no cordoned broker and no reassignment in progress.
func (w *moves) finishMoves(r *harness.Run) {
	if w.operated != nil {
		alterBroker(r, strconv.Itoa(int(w.operated.ID)), config.CordonedLogDirs, nil)
	}
	if !w.automatic {
		return
	}
	if w.balances {
		r.Count(checker.Placements, 1)
		r.RequireNonePending("the controller balances the replicas", harness.InSyncWithin, func() []string { return unfilledBrokers(r) })
	}
	setAutoRebalance(r, [][2]string{{"enable", "false"}})
	r.RequireNonePending("the controller's moves end", harness.InSyncWithin, r.Cluster.UnderReplicated)
}

// unfilledBrokers lists the brokers that would gain replicas if the cluster were rebalanced now.
func unfilledBrokers(r *harness.Run) []string {
	brokers, partitions := operator.PlacementOf(r)
	for i, p := range partitions {
		partitions[i].Fixed = p.Topic == operator.UnmovedTopic
	}
	gain := map[int32]int{}
	pending := []string{}
	for _, m := range placement.Compute(brokers, partitions, placement.Options{Balance: true}).Moves {
		for _, id := range m.Target {
			gain[id]++
		}
		for _, id := range m.Replicas {
			gain[id]--
		}
	}
	for _, b := range brokers {
		if gain[b.ID] > 0 {
			pending = append(pending, fmt.Sprintf("broker %d lacks %d replicas", b.ID, gain[b.ID]))
		}
	}
	return pending
}
