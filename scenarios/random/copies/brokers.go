package copies

import (
	"fmt"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/node/metrics"
	"seedlog/node/replica"
)

const (
	leaderRate   = "leader.replication.throttled.rate"
	followerRate = "follower.replication.throttled.rate"
	copyRate     = "reassignment.throttled.rate"
)

// throttles has the brokers on which each rate is low, and the brokers in the topic's two lists of throttled replicas.
type throttles struct {
	low                map[string][]int32
	leaders, followers []int32
}

// limits reports whether a follower outside the ISR is throttled, by KIP-73 and docs/moving-replicas.md.
func (q throttles) limits(leader, follower int32, added bool) bool {
	byLeader := slices.Contains(q.low[leaderRate], leader) && slices.Contains(q.leaders, leader)
	byFollower := slices.Contains(q.low[followerRate], follower) && slices.Contains(q.followers, follower)
	asCopy := slices.Contains(q.low[copyRate], leader) || slices.Contains(q.low[copyRate], follower)
	return byLeader || byFollower || (added && asCopy)
}

// someBrokers draws each broker with a chance of one in n.
func (x *round) someBrokers(n int) []int32 {
	return slices.DeleteFunc(slices.Clone(x.brokers), func(int32) bool { return x.rng.IntN(n) > 0 })
}

// replicaList returns a list of throttled replicas. It names the other brokers too, but for another partition.
func (x *round) replicaList(listed []int32) string {
	if len(listed) == len(x.brokers) {
		return "*"
	}
	var list []string
	for _, id := range x.brokers {
		partition := 1
		if slices.Contains(listed, id) {
			partition = 0
		}
		list = append(list, fmt.Sprint(partition, ":", id))
	}
	return strings.Join(list, ",")
}

func (x *round) setRates(q throttles, value string) {
	for _, rate := range []string{leaderRate, followerRate, copyRate} {
		for _, id := range q.low[rate] {
			x.set(id, rate, value)
		}
	}
}

// reassign adds one or two replicas under random throttles, and may remove the leader's. If the leader stays, the old
// follower may have to catch up too.
func (x *round) reassign(name string) {
	q := throttles{leaders: x.someBrokers(2), followers: x.someBrokers(2)}
	q.low = map[string][]int32{leaderRate: x.someBrokers(3), followerRate: x.someBrokers(2), copyRate: x.someBrokers(7)}
	leader, follower := x.brokers[0], x.brokers[1]
	added := x.brokers[2:pick(x.rng, 3, 4, 4)]
	target := x.brokers[x.rng.IntN(2) : 2+len(added)]
	absent := target[0] == leader && x.rng.IntN(3) > 0
	x.NoteFault("", "%s moves from %v to %v under the throttles %+v", name, x.brokers[:2], target, q)

	x.setRates(q, low)
	x.topic = x.ReplicatedTopic(name, x.brokers[:2],
		[2]string{"leader.replication.throttled.replicas", x.replicaList(q.leaders)},
		[2]string{"follower.replication.throttled.replicas", x.replicaList(q.followers)})
	if absent {
		x.Stop(follower)
	}
	x.write(backlog)
	x.ReassignAt(leader, x.topic, target, nil)
	if absent {
		x.Start(follower)
	}
	x.Wait(ample)

	for _, id := range x.brokers[1 : 2+len(added)] {
		limited := (id != follower || absent) && q.limits(leader, id, id != follower)
		end := x.LogEnds(x.topic)[id]
		x.Must(!limited || end < backlog/2, checker.ReassignmentsWork, "broker %d is throttled, but has copied %d batches", id, end)
		inSync := slices.Contains(x.Partition(x.topic).ISR, id)
		x.Must(limited || inSync, checker.ReassignmentsWork, "broker %d is not throttled, but out of sync at %d", id, end)
		x.checkTraffic(id, id != follower, end)
	}
	x.checkLeader()
	x.write(3)

	if len(x.Partition(x.topic).Adding) > 0 && x.rng.IntN(3) == 0 {
		x.ReassignAt(leader, x.topic, nil, nil)
		target = x.brokers[:2]
	}
	x.setRates(q, high)
	x.Until("exactly the target's brokers have a replica", ample, func() bool {
		return !slices.ContainsFunc(x.brokers, func(id int32) bool { return slices.Contains(target, id) != (x.replicaOn(id) != nil) })
	})
	x.AwaitEqualLogs(x.topic, x.end)
	x.DeleteTopic(leader, name)
}

func (x *round) replicaOn(id int32) *replica.Partition {
	for _, p := range x.Node(id).Incarnation().Node.Replicas() {
		if p.Topic() == x.topic.Name {
			return p
		}
	}
	return nil
}

// traffic returns a broker's counters of the topic.
func (x *round) traffic(id int32) metrics.Counts {
	topics, _ := x.Node(id).Incarnation().Node.Metrics().Topics.Read()
	for _, t := range topics {
		if t.Name == x.topic.Name {
			return t.Counts
		}
	}
	return metrics.Counts{}
}

// checkTraffic checks the counters of a follower that has fetched the given number of batches.
func (x *round) checkTraffic(id int32, added bool, batches int64) {
	counts := x.traffic(id)
	all, copied := counts[metrics.ReplicationBytesIn], counts[metrics.ReassignmentBytesIn]
	want := int64(0)
	if added {
		want = all
	}
	// A throttled follower may be appending its next batch just now.
	x.Must(copied == want && (batches < backlog || all > 0), checker.MetricsMatch,
		"broker %d counts %d bytes of replication and %d of reassignments for %d batches", id, all, copied, batches)
}

// checkLeader checks the gauges of the first leader, if it still leads. Its replacement has then never been near, so it
// has had no reason to hold back writes with acks=1.
func (x *round) checkLeader() {
	p := x.Partition(x.topic)
	if p.Leader != x.brokers[0] {
		return
	}
	own := x.replicaOn(p.Leader)
	x.Must(own.Hold.Until() == 0, checker.BudgetsKept, "broker %d has held back writes, although its leadership cannot move yet", p.Leader)

	s := own.Stats()
	lags := len(p.ISR) < len(p.Replicas)
	rightISR := s.UnderReplicated == (len(p.ISR) < len(p.Replicas)-len(p.Adding)) && !s.UnderMinISR && !s.Proposing
	rightLag := (lags && s.LagRecords > backlog/2 && s.LagRecords <= backlog) || (!lags && s.LagRecords == 0 && s.Lag == 0)
	x.Must(s.Leads && rightISR && rightLag, checker.MetricsMatch, "broker %d shows %+v for the replicas %v and the ISR %v", p.Leader, s, p.Replicas, p.ISR)

	received := x.traffic(x.brokers[2])[metrics.ReassignmentBytesIn] + x.traffic(x.brokers[3])[metrics.ReassignmentBytesIn]
	sent := x.traffic(p.Leader)
	copied, others := sent[metrics.ReassignmentBytesOut], sent[metrics.ReplicationBytesOut]-sent[metrics.ReassignmentBytesOut]
	x.Must(copied >= received && others >= x.traffic(x.brokers[1])[metrics.ReplicationBytesIn], checker.MetricsMatch,
		"broker %d counts %d bytes for new replicas and %d for others, which is less than they have received", p.Leader, copied, others)
}
