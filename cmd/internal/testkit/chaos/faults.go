package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/node/coord"
)

// shareStateTopic is the internal topic of the share coordinators.
const shareStateTopic = "__share_group_state"

func isCoordinatorTopic(name string) bool {
	return name == coord.Topic || name == coord.TxnTopic || name == shareStateTopic
}

// sparedMin is the minimum number of an API's responses that are delivered between two drops.
const sparedMin = 5

// inject injects the fault of step s. It returns a skipError if the fault has no target or the cluster cannot
// tolerate it. Any other error stops the Runner.
func (r *Runner) inject(ctx context.Context, s step) error {
	switch s.kind {
	case Kills:
		return r.kill(ctx, s)
	case LeaderMoves:
		return r.moveLeader(ctx, s)
	case CoordinatorMoves:
		return r.moveCoordinators(ctx, s)
	case LostResponses:
		return r.loseResponses(s)
	case Rebalances:
		return r.rebalance(ctx, s)
	}
	return r.throttle(ctx, s)
}

// kill kills a node. It isolates the node first, so that the node dies with records that its followers lack.
func (r *Runner) kill(ctx context.Context, s step) error {
	var victims []*testcluster.Node
	var obstacle error
	for _, n := range r.cluster.Nodes() {
		if err := r.cluster.CheckDispensable(n); err != nil {
			obstacle = err
		} else {
			victims = append(victims, n)
		}
	}
	if len(victims) == 0 {
		return skipError{obstacle}
	}
	return r.isolateAndKill(ctx, pick(victims, s.first), "for "+s.short.String(), s.long, func() { backoff.Sleep(ctx, s.short) })
}

// isolateAndKill isolates a node during wait(), which howLong describes, and then keeps it down for a time.
func (r *Runner) isolateAndKill(ctx context.Context, n *testcluster.Node, howLong string, down time.Duration, wait func()) error {
	r.announce(Kills, "isolate node %d %s, then kill it for %v", n.ID(), howLong, down)
	if err := r.cluster.Isolate(n.ID()); err != nil {
		return err
	}
	wait()
	err := n.Kill()
	r.cluster.Heal()
	if err != nil {
		return err
	}
	backoff.Sleep(ctx, down)
	return n.Start(context.WithoutCancel(ctx))
}

// movable is a partition with its current leader and the followers that could take over.
type movable struct {
	testcluster.Partition
	leader    int32
	followers []int32
}

// movables lists the partitions that have an in-sync follower. It considers only the coordinators' internal
// topics if `coordinators` is true, and only the other topics otherwise.
func (r *Runner) movables(coordinators bool) (all []movable) {
	for topic := range r.cluster.Image().Topics() {
		if coordinators != isCoordinatorTopic(topic.Name) {
			continue
		}
		for i, p := range topic.Partitions {
			followers := slices.DeleteFunc(slices.Sorted(slices.Values(p.ISR)), func(id int32) bool { return id == p.Leader })
			if len(followers) > 0 {
				all = append(all, movable{testcluster.Partition{Topic: topic.Name, Index: int32(i)}, p.Leader, followers})
			}
		}
	}
	return all
}

func (r *Runner) moveLeader(ctx context.Context, s step) error {
	all := r.movables(false)
	if len(all) == 0 {
		return skipError{errors.New("no topic has two replicas")}
	}
	p := pick(all, s.first)
	to := pick(p.followers, s.second)
	r.announce(s.kind, "move the leader of %v from node %d to node %d", p.Partition, p.leader, to)
	return skipIf(r.cluster.MoveLeader(ctx, p.Partition, int(to)))
}

// moveCoordinators moves the leadership of all coordinator partitions away from one node. Moving just one
// partition would seldom affect any of the application's groups.
func (r *Runner) moveCoordinators(ctx context.Context, s step) error {
	all := r.movables(true)
	if len(all) == 0 {
		return skipError{errors.New("no client has used a replicated coordinator")}
	}
	from := pick(all, s.first).leader
	r.announce(s.kind, "move the coordinators of node %d to other nodes", from)
	for _, p := range all {
		if p.leader != from {
			continue
		}
		if err := r.cluster.MoveLeader(ctx, p.Partition, int(pick(p.followers, s.second))); err != nil {
			return skipError{err}
		}
	}
	return nil
}

// loseResponses drops one response of each API that stores or returns an application's data. JoinGroup is not
// included, because losing its response only stalls the group for a session timeout.
//
// At least sparedMin responses of an API are delivered between two drops. Otherwise a client that backs off
// for longer than the pause between two faults would never get a response.
func (r *Runner) loseResponses(s step) error {
	for _, api := range []kmsg.Key{
		kmsg.Produce, kmsg.Fetch, kmsg.OffsetCommit, kmsg.AddPartitionsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn, kmsg.ShareAcknowledge,
	} {
		spare := 0
		if previous := r.drops[api]; previous != nil {
			if previous.Hits() == 0 {
				continue
			}
			spare = sparedMin + int(s.first%sparedMin)
		}
		announce := func(req *intercept.Request) {
			r.announce(s.kind, "drop node %d's %s response to client %q, and close the connection", req.Node, api.Name(), req.ClientID)
		}
		r.drops[api] = &intercept.Rule{API: api, Spare: spare, Limit: 1, Yields: true, Action: intercept.Action{Drop: true}, OnHit: announce}
		if err := r.cluster.Rules().Add(r.drops[api]); err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) rebalance(ctx context.Context, s step) error {
	groups, err := r.cluster.Groups(ctx)
	if err != nil {
		return skipError{err}
	}
	if len(groups) == 0 {
		return skipError{errors.New("no consumer group is stable")}
	}
	g := pick(groups, s.first)
	members, err := g.Members(ctx)
	if err != nil || len(members) == 0 {
		return skipIf(err)
	}
	m := pick(members, s.second)
	r.announce(s.kind, "rebalance group %q by removing a member, client %q", g.ID, m.ClientID)
	return skipIf(g.Remove(ctx, m))
}

// throttle throttles clients with interception rules. It does not use Kafka quotas, because those would
// overwrite any that the user has set, and their effect would depend on the workload's rate.
func (r *Runner) throttle(ctx context.Context, s step) error {
	r.announce(s.kind, "throttle producers and consumers for %v, by %v a request", s.long, s.short)
	for _, api := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch} {
		rule := &intercept.Rule{API: api, Yields: true, Action: intercept.Action{Throttle: s.short}}
		if err := r.cluster.Rules().Add(rule); err != nil {
			return err
		}
		defer r.cluster.Rules().Remove(rule)
	}
	backoff.Sleep(ctx, s.long)
	return nil
}

func skipIf(err error) error {
	if err != nil {
		return skipError{err}
	}
	return nil
}
