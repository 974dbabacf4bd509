package workload

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/operator"
)

// procedures adds, in half of the runs, a client that acts as an operator and follows a procedure from
// Seedlog's manual.
type procedures struct {
	rng *rand.Rand // nil if the run does not have this workload
	// Which procedures can run depends on whether the following workloads are enabled. They are configured before
	// this workload.
	damage       *damage
	transactions *transactions
	groups       *mixedGroups
	// hanging is true if the run disables transaction.partition.verification.enable, so that leaders accept
	// transactions that no coordinator knows.
	hanging bool
}

func (w *procedures) Configure(r *harness.Run) {
	rng := r.Rand("procedures")
	if !r.Profile.Draws(rng, harness.Procedures, 2) {
		return
	}
	w.rng = rng
	w.hanging = w.transactions.rng == nil && w.groups.rng == nil && rng.IntN(3) == 0
	if w.hanging {
		r.Set("transaction.partition.verification.enable", "false")
	}
}

func (w *procedures) Setup(r *harness.Run, c *Clients) {
	if w.rng == nil {
		return
	}
	own := &client.Topic{Name: "operated", Partitions: 1, Replication: 1}
	repair := operator.RepairOffline(own)
	possible := slices.DeleteFunc(operator.All(), func(p operator.Procedure) bool { return !p.Applies(r) })
	if w.transactions.rng != nil {
		possible = append(possible, operator.AbortOngoing())
	}
	if w.damage.rng == nil {
		possible = append(possible, repair)
	}
	if w.hanging {
		possible = []operator.Procedure{operator.AbortHanging(own)}
		own.Replication = int16(min(3, len(r.BrokerNodes)))
	}
	if len(possible) == 0 {
		return
	}
	p := oneOf(w.rng, possible...)
	configs := [][2]string{{"internal.segment.bytes", "1024"}, {"index.interval.bytes", "100"}, {"message.timestamp.type", "LogAppendTime"}}
	if (w.hanging || p.Name == repair.Name) && !createPrivate(r, own, configs) {
		return
	}
	r.EnableFault(p.Name)
	c.addOperator(r, p.Name, 3*time.Second, func(o *operator.Operator) { o.Work(p) })
}

func (*procedures) Check(*harness.Run) {}
