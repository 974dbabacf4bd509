package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"seedlog/cmd/seedlog/internal/cli"
)

// takeBackMax is how long the throttle of a move that did not begin is tried to be taken away.
const takeBackMax = 10 * time.Second

// The settings of a throttle, in Kafka's names.
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	logDirRate       = "replica.alter.log.dirs.io.max.bytes.per.second"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// concerned are the moves that a throttle has to name: those of the plan, and those that are under
// way in its topics, whose settings are replaced. What is being added has not got there yet: it comes
// from the others.
func (r *reassignment) concerned(now *reassignment, moving kadm.ListPartitionReassignmentsResponses) (from, to *reassignment) {
	from, to = &reassignment{}, &reassignment{Partitions: slices.Clone(r.Partitions)}
	without := func(all, some []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(all), func(b int32) bool { return slices.Contains(some, b) })
	}
	planned := r.set()
	for _, p := range now.Partitions {
		p.Replicas = without(p.Replicas, moving[p.Topic][p.Partition].AddingReplicas)
		from.Partitions = append(from.Partitions, p)
	}
	for _, m := range moving.Sorted() {
		if len(planned[m.Topic]) == 0 || planned.Lookup(m.Topic, m.Partition) {
			continue
		}
		from.Partitions = append(from.Partitions, reassignPart{Topic: m.Topic, Partition: m.Partition, Replicas: without(m.Replicas, m.AddingReplicas)})
		to.Partitions = append(to.Partitions, reassignPart{Topic: m.Topic, Partition: m.Partition, Replicas: without(m.Replicas, m.RemovingReplicas)})
	}
	return from, to
}

// setThrottle limits what the move may take: on each topic the replicas that it concerns, on
// each broker the rate.
func setThrottle(ctx context.Context, a *kadm.Client, now, plan *reassignment, bytesPerSecond int64) error {
	sources, targets := map[string][]string{}, map[string][]string{}
	var brokers []int32
	for i, p := range plan.Partitions {
		old := now.Partitions[i].Replicas
		for _, b := range old {
			sources[p.Topic] = append(sources[p.Topic], fmt.Sprintf("%d:%d", p.Partition, b))
		}
		for _, b := range p.Replicas {
			if !slices.Contains(old, b) {
				targets[p.Topic] = append(targets[p.Topic], fmt.Sprintf("%d:%d", p.Partition, b))
			}
		}
		brokers = append(append(brokers, old...), p.Replicas...)
	}
	brokers, err := alive(ctx, a, brokers)
	if err != nil {
		return err
	}
	for _, topic := range cli.SortedKeys(sources) {
		set := []kadm.AlterConfig{setConfig(leaderReplicas, strings.Join(sources[topic], ","))}
		if len(targets[topic]) > 0 {
			set = append(set, setConfig(followerReplicas, strings.Join(targets[topic], ",")))
		}
		if err := altered(a.AlterTopicConfigs(ctx, set, topic)); err != nil {
			return err
		}
	}
	if len(brokers) == 0 {
		return nil // nobody named would be everybody
	}
	rate := fmt.Sprint(bytesPerSecond)
	return altered(a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{setConfig(leaderRate, rate), setConfig(followerRate, rate)}, brokers...))
}

// alive are those of the brokers that are there. A rate is set on the broker itself, and one that is
// away, which a partition is often moved because of, neither sends nor fetches.
func alive(ctx context.Context, a *kadm.Client, brokers []int32) ([]int32, error) {
	m, err := a.BrokerMetadata(ctx)
	if err != nil {
		return nil, err
	}
	ids := m.Brokers.NodeIDs()
	return slices.DeleteFunc(ids, func(id int32) bool { return !slices.Contains(brokers, id) }), nil
}

func setConfig(name, value string) kadm.AlterConfig {
	return kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
}

// unneeded is where nothing moves any more that a throttle is for: topics of the plan, and
// the brokers, all or none, whose rates all moves share.
func (r *reassignment) unneeded(under kadm.ListPartitionReassignmentsResponses) (topics []string, brokers bool) {
	topics = slices.DeleteFunc(r.set().Topics(), func(topic string) bool { return len(under[topic]) > 0 })
	slices.Sort(topics)
	return topics, len(under.Sorted()) == 0
}

// clearThrottle takes the throttle of a move away: from the topics of the plan, and from all
// brokers. What other moves that are under way need stays until the last of them is done.
func clearThrottle(ctx context.Context, a *kadm.Client, plan *reassignment) error {
	under, err := listMoves(ctx, a, nil)
	if err != nil {
		return err
	}
	if err := clearDirThrottle(ctx, a, plan); err != nil {
		return err
	}
	done, brokers := plan.unneeded(under)
	remove := func(names ...string) (out []kadm.AlterConfig) {
		for _, n := range names {
			out = append(out, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: n})
		}
		return out
	}
	if len(done) > 0 {
		if err := altered(a.AlterTopicConfigs(ctx, remove(leaderReplicas, followerReplicas), done...)); err != nil {
			return err
		}
	}
	if !brokers {
		return nil
	}
	m, err := a.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	return altered(a.AlterBrokerConfigs(ctx, remove(leaderRate, followerRate), m.Brokers.NodeIDs()...))
}

// altered is the first thing that an alteration of settings failed with.
func altered(results kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		return err
	}
	var failed []error
	for _, r := range results {
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("settings of %s: %w", r.Name, cli.Detailed(r.Err, r.ErrMessage)))
		}
	}
	return errors.Join(failed...)
}
