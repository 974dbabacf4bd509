package operator

// This file has the steps of planned work, for runs that have no faults and so expect each step to succeed.

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/cluster"
	"seedlog/node/config"
	"seedlog/node/controller/placement"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// ElectPreferred does what `seedlog topic elect-leaders --all-topic-partitions` does.
func (o *Operator) ElectPreferred() bool {
	return o.retry(func() bool {
		resp, ok := o.ask(&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: int32(o.RequestTimeout.Milliseconds())})
		return ok && resp.ErrorCode == 0
	})
}

// Reassign gives a partition the target replicas, and waits until the reassignment has completed.
func (o *Operator) Reassign(p *cluster.Partition, target []int32) bool {
	return o.StartReassignment(p, target) && o.retry(func() bool { return slices.Equal(o.Run.Cluster.Partition(p.Name()).Replicas, target) })
}

// StartReassignment is like Reassign, but does not wait.
func (o *Operator) StartReassignment(p *cluster.Partition, target []int32) bool {
	return o.retry(func() bool {
		resp, ok := o.ask(wire.Reassign(o.RequestTimeout, p.Topic, target, p.Index))
		return ok && resp.ErrorCode == 0
	})
}

// Balance does what `seedlog cluster rebalance` does, including its final elections.
func (o *Operator) Balance() bool {
	return o.retry(func() bool {
		brokers, partitions := PlacementOf(o.Run)
		moves := placement.Compute(brokers, partitions, placement.Options{Balance: true}).Moves
		return o.nothingMoves() && o.startMoves(moves) && len(moves) == 0
	}) && o.ElectPreferred()
}

// RenewBroker follows "Remove a broker" of docs/moving-replicas.md, calls whileGone, and then follows "Add a broker". A voter
// keeps its vote, and therefore its disk.
func (o *Operator) RenewBroker(s *harness.Server, whileGone func() bool) bool {

	unregister := func() bool {
		return accepted(o.call(&kmsg.UnregisterBrokerRequest{BrokerID: s.ID}), kerr.BrokerIDNotRegistered)
	}
	renew := func() bool {
		if !o.retry(unregister) || !whileGone() {
			return false
		}
		if !s.Voter {
			o.Run.BlackBox.Inspector.Stop()
			o.onMachine(s.Disk.Wipe)
			o.format(s, s.Disk.Wipe)
		}
		return true
	}
	return o.decommission(s) && o.AwaitHealth() && o.whileStopped(s, renew) && o.AwaitHealth() && o.cordonBroker(s, nil)
}

// cordonBroker sets or removes the cordon of all of a broker's directories.
func (o *Operator) cordonBroker(s *harness.Server, value *string) bool {
	return o.retry(func() bool {
		return o.setBrokerConfig(o.AnyBroker(), strconv.Itoa(int(s.ID)), config.CordonedLogDirs, value)
	})
}
