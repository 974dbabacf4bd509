package operator

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/cluster"
	"seedlog/node/config"
	"seedlog/node/controller/placement"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// UnmovedTopic is a topic that is never reassigned, because a simulated operator works on its files.
const UnmovedTopic = "operated"

// Rebalance does what `seedlog cluster rebalance` does. It invents the partition sizes, so that the brokers'
// loads look uneven.
func Rebalance() Procedure {
	return Procedure{Name: "rebalance", Follow: func(o *Operator) bool {
		brokers, partitions := PlacementOf(o.Run)
		for i := range partitions {
			partitions[i].Bytes = harness.LogUniform[int64](o.Rand, 1, 1<<20)
		}
		moves := placement.Compute(brokers, partitions, placement.Options{Balance: true}).Moves
		defer o.ThrottleMoves(20_000, 1<<20)()
		return len(moves) > 0 && o.retry(func() bool { return o.startMoves(moves) }) && o.retry(o.nothingMoves)
	}}
}

// Decommission does to s what `seedlog cluster decommission` does, and then removes the cordon. A run must
// pass the same broker every time. A delayed request may cordon a broker again later, so with different
// brokers several could end up cordoned at once.
func Decommission(s *harness.Server) Procedure {
	return Procedure{Name: "decommission", Follow: func(o *Operator) bool {
		defer o.ThrottleMoves(20_000, 1<<20)()
		return o.decommission(s) && o.Pause(stepTimeout/100, stepTimeout/3) && o.cordonBroker(s, nil)
	}}
}

// decommission cordons a broker, and moves its replicas to the others.
func (o *Operator) decommission(s *harness.Server) bool {
	return o.cordonBroker(s, new(config.CordonAll)) && o.retry(func() bool {
		brokers, partitions := PlacementOf(o.Run)
		brokers = slices.DeleteFunc(brokers, func(b placement.Broker) bool { return b.ID == s.ID })
		for i, p := range partitions {
			partitions[i].Fixed = p.Topic == UnmovedTopic || !slices.Contains(p.Replicas, s.ID)
		}
		o.startMoves(placement.Compute(brokers, partitions, placement.Options{}).Moves)
		return len(o.hosted(s)) == 0
	})
}

// Resize does what `seedlog topic alter --replication-factor` does: it raises the replication factor of a
// random topic in Run.Topics to one above its initial value, and then lowers it again.
func Resize() Procedure {
	return Procedure{Name: "replication-factor", Follow: func(o *Operator) bool {
		topic := o.Run.Topics[o.Rand.IntN(len(o.Run.Topics))]
		resize := func(factor int) bool {
			return o.retry(func() bool {
				brokers, partitions := PlacementOf(o.Run)
				for i, p := range partitions {
					partitions[i].Factor = factor
					partitions[i].Fixed = p.Fixed || p.Topic != topic.Name
				}
				moves := placement.Compute(brokers, partitions, placement.Options{}).Moves
				return o.startMoves(moves) && len(moves) == 0 && o.nothingMoves()
			})
		}
		factor := int(max(topic.Replication, 1))
		defer o.ThrottleMoves(20_000, 1<<20)()
		return factor < len(o.Run.BrokerNodes) && resize(factor+1) && resize(factor)
	}}
}

// PlacementOf builds the input of the reassignment planner from the committed metadata. Partitions that are
// being moved or have no leader are marked as unmovable.
func PlacementOf(r *harness.Run) (brokers []placement.Broker, partitions []placement.Partition) {
	if r.Monitor != nil {
		r.Monitor.Refresh()
	}
	for _, s := range r.BrokerNodes {
		broker := placement.Broker{ID: s.ID, Rack: s.Rack}
		if !r.Cluster.Unfenced(s) {
			broker.State = placement.Closed
		}
		brokers = append(brokers, broker)
	}
	for _, p := range r.Cluster.Partitions() {
		partitions = append(partitions, placement.Partition{
			Topic: p.Topic, Index: p.Index, Replicas: without(p.Replicas, p.Removing), Lagging: without(p.Replicas, p.ISR),
			Fixed: p.Leader < 0 || moving(p) || p.Topic == UnmovedTopic,
		})
	}
	return brokers, partitions
}

func without(list, some []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(some, id) })
}

func moving(p *cluster.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 }

func (o *Operator) nothingMoves() bool { return !slices.ContainsFunc(o.partitions(), moving) }

// startMoves requests the reassignments, and reports whether a response arrived. The controller may have
// refused some of them.
func (o *Operator) startMoves(moves []placement.Move) bool {
	req := &kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: 1000}
	for _, m := range moves {
		req.AllowReplicationFactorChange = m.Factor > 0
		wire.AddReassignment(req, m.Topic, m.Index, m.Target)
	}
	if len(moves) == 0 {
		return true
	}
	resp, ok := o.ask(req)
	return ok && resp.ErrorCode == 0
}

// ThrottleMoves sets the reassignment throttle half of the time, to a rate between the given bytes per second. It returns
// a function that removes the throttle.
func (o *Operator) ThrottleMoves(least, most int64) (remove func()) {
	const name = "reassignment.throttled.rate.override"
	if o.Rand.IntN(2) == 0 {
		return func() {}
	}
	o.setBrokerConfig(o.AnyBroker(), "", name, new(strconv.FormatInt(harness.LogUniform(o.Rand, least, most), 10)))
	return func() { o.setBrokerConfig(o.AnyBroker(), "", name, nil) }
}

// DrawThrottle returns a function that limits the copying to new replicas, with one of Kafka's two throttles or with Seedlog's own.
// Its argument is in bytes per second, and nil removes the limit.
func (o *Operator) DrawThrottle() func(rate *string) bool {
	role := []string{"leader", "follower"}[o.Rand.IntN(2)]
	set := func(rate *string) bool { return o.throttle(rate, role) }
	if o.Rand.IntN(3) == 0 {
		set = func(rate *string) bool {
			return o.setBrokerConfig(o.AnyBroker(), "", "reassignment.throttled.rate", rate)
		}
	}
	return func(rate *string) bool { return o.retry(func() bool { return set(rate) }) }
}

// setBrokerConfig asks a server to change one setting of a broker, or the cluster-wide default if broker is "". A nil value
// removes the setting. It reports whether that succeeded.
func (o *Operator) setBrokerConfig(at *harness.Server, broker, name string, value *string) bool {
	return accepted(o.callAt(at, wire.ChangeConfig(1, kmsg.ConfigResourceTypeBroker, broker, name, value)))
}
