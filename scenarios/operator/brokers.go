package operator

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// replaceBroker drains, stops, unregisters and restarts a random broker, as the sections "Move partitions",
// "Remove a broker" and "Add a broker" of docs/moving-replicas.md describe. The broker restarts with an empty disk,
// unless it still hosts replicas or may be a voter.
func (o *Operator) replaceBroker() bool {
	s := o.AnyBroker()
	if o.Rand.IntN(2) == 0 {
		rate := strconv.FormatInt(harness.LogUniform[int64](o.Rand, 20_000, 1<<20), 10)
		o.throttle(&rate, "leader", "follower")
		defer o.throttle(nil, "leader", "follower")
	}
	if !o.retry(func() bool { return o.drain(s) }) {
		return false
	}
	return o.whileStopped(s, func() bool {
		unregistered := o.retry(func() bool {
			epoch := int64(-1)
			if b := o.metadata().Broker(s.ID); b != nil {
				epoch = b.Epoch
			}
			resp := o.call(&kmsg.UnregisterBrokerRequest{BrokerID: s.ID})
			// Only a registration with the old epoch is a violation. A delayed request of the stopped process may have
			// registered the broker again, with a new epoch.
			if now := o.metadata().Broker(s.ID); accepted(resp) && now != nil && now.Epoch == epoch {
				o.Rec.Failf(checker.MetadataMatchesLog, s.Name, "is still registered after UnregisterBroker succeeded")
			}
			return accepted(resp, kerr.BrokerIDNotRegistered)
		})
		if unregistered && !s.Voter && o.Run.Cluster.Voting != harness.ChangingVoters && len(o.hosted(s)) == 0 {
			o.onMachine(func() {
				s.Disk.Wipe()
				o.Run.Monitor.Wiped(s.Node)
			})
			o.format(s, s.Disk.Wipe)
		}
		return unregistered
	})
}

func (o *Operator) hosted(s *harness.Server) []*cluster.Partition {
	return slices.DeleteFunc(o.partitions(), func(p *cluster.Partition) bool { return !slices.Contains(p.Replicas, s.ID) })
}

// drain requests the reassignment of s's replicas to other brokers, and reports whether s already hosts none.
func (o *Operator) drain(s *harness.Server) bool {
	hosted := o.hosted(s)
	req := &kmsg.AlterPartitionAssignmentsRequest{Version: o.Version(0, 1), TimeoutMillis: 1000, AllowReplicationFactorChange: true}
	for _, p := range hosted {
		if slices.Contains(p.Removing, s.ID) {
			continue
		}
		target := without(p.Replicas, p.Removing)
		spare := slices.DeleteFunc(slices.Clone(o.Run.BrokerNodes), func(x *harness.Server) bool { return slices.Contains(target, x.ID) })
		if len(spare) == 0 {
			continue
		}
		target[slices.Index(target, s.ID)] = spare[o.Rand.IntN(len(spare))].ID
		if log := o.Rec.Index(p.Name()); log >= 0 {
			o.Rec.Replicate(log, true)
		}
		wire.AddReassignment(req, p.Topic, p.Index, target)
	}
	if len(req.Topics) > 0 {
		o.call(req)
	}
	return len(hosted) == 0
}

// throttle limits the replication of the topics in Run.Topics to rate bytes per second, or removes the limit
// if rate is nil. The roles are "leader" and "follower". It reports whether a response has arrived.
func (o *Operator) throttle(rate *string, roles ...string) bool {
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
	var replicas *string
	if rate != nil {
		replicas = new("*")
	}
	for _, role := range roles {
		for _, topic := range o.Run.Topics {
			wire.AddConfigChange(req, kmsg.ConfigResourceTypeTopic, topic.Name, role+".replication.throttled.replicas", replicas)
		}
		wire.AddConfigChange(req, kmsg.ConfigResourceTypeBroker, "", role+".replication.throttled.rate", rate)
	}
	return o.call(req) != nil
}

func isUnclean(t *client.Topic) bool { return t.Unclean }

// electUncleanly requests an unclean election for a leaderless partition, as the section "Partitions without a
// leader" of docs/cluster.md describes. It considers only topics that may lose records (Topic.Unclean).
func (o *Operator) electUncleanly() bool {
	return o.retry(func() bool {
		req := &kmsg.ElectLeadersRequest{Version: int16(1 + o.Rand.IntN(2)), ElectionType: 1, TimeoutMillis: 1000}
		for _, p := range o.Run.Monitor.Quorum.State.Partitions {
			if p.Leader < 0 && slices.ContainsFunc(o.Run.Topics, func(t *client.Topic) bool { return t.ID == p.ID && t.Unclean }) {
				req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Index}}}
			}
		}
		if req.Topics == nil {
			return false
		}
		o.Run.Monitor.Replicas.Forced(fmt.Sprint(req.Topics[0].Topic, "-", req.Topics[0].Partitions[0]))
		resp, ok := o.ask(req)
		return ok && resp.ErrorCode == 0
	})
}
