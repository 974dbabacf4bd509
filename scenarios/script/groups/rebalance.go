package groups

import (
	"bytes"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// rejoiningLeader checks JoinGroup in a stable group. The leader's join starts a new generation, since it may
// have partitions to reassign. Another member's join counts as a retry, and gets the same response again.
func rejoiningLeader(r *harness.Run) {
	r.Set("group.initial.rebalance.delay.ms", "0")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("join, and join again", func(c *script.Client) {
			c.FindCoordinator()
			id, generation := joinGroup(c, "", 10*time.Second)
			for range 3 {
				before := generation
				_, generation = joinGroup(c, id, 10*time.Second)
				s.Must(generation > before, checker.GenerationsIncrease, "the leader rejoins, but generation %d is not above %d", generation, before)
			}
			s.ExpectCode(c.CommitOffset(id, generation, 5), nil, "commit")
		})
	})
}

// refusedGeneration makes a new generation's group metadata record too large for __consumer_offsets. The group
// must revert to its stored state, and its earlier members must continue (I27).
func refusedGeneration(r *harness.Run) {
	r.Set("group.min.session.timeout.ms", "100")
	r.Set("group.initial.rebalance.delay.ms", "0")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("join with oversized metadata", func(c *script.Client) {
			c.FindCoordinator()
			id, generation := joinGroup(c, "", 2*time.Second)
			code := int16(0)
			answered := false
			c.Go("another member", func(c *script.Client) {
				req := joinRequest(2*time.Second, 2*time.Second)
				req.Protocols[0].Metadata = bytes.Repeat([]byte("much"), 1<<19)
				code = c.Code(req)
				answered = true
			})
			awaitRebalance(c, id, generation, "a member that joins")
			for i := 0; i < 40 && !answered; i++ { // the first member heartbeats, but does not rejoin
				c.Sleep(100 * time.Millisecond)
				sendHeartbeat(c, id, nil, generation)
			}
			s.Must(answered, checker.Liveness, "a JoinGroup gets no response in 4 s, with a rebalance timeout of 2 s")
			s.ExpectCode(code, kerr.UnknownServerError, "a member that is too large for the log")
			s.ExpectCode(sendHeartbeat(c, id, nil, generation), nil, "heartbeat in the unchanged group")
			s.ExpectCode(c.CommitOffset(id, generation, 5), nil, "commit")
			id, generation = joinGroup(c, id, 2*time.Second)
			s.ExpectCode(c.CommitOffset(id, generation, 6), nil, "commit in the next generation")
		})
	})
}

func leaveGroup(c *script.Client, member string) {
	c.Succeed(as(member, -1).Leave(1))
}

// awaitRebalance sends heartbeats until one returns REBALANCE_IN_PROGRESS.
func awaitRebalance(c *script.Client, member string, generation int32, why string) {
	began := c.Retry(15, 100*time.Millisecond, func() bool {
		code := sendHeartbeat(c, member, nil, generation)
		if code != kerr.RebalanceInProgress.Code {
			c.ExpectCode(code, nil, "heartbeat before "+why)
		}
		return code != 0
	})
	c.Must(began, checker.Liveness, "%s starts no rebalance that the other member learns of", why)
}

// rebalances checks that joining and leaving each start a rebalance. A member that heartbeats but does not
// rejoin delays the rebalance by at most the rebalance timeout.
func rebalances(r *harness.Run) {
	r.Set("group.min.session.timeout.ms", "100")
	r.Set("group.initial.rebalance.delay.ms", "0")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("join, then let another member join and leave", func(c *script.Client) {
			c.FindCoordinator()
			const session = 2 * time.Second
			first, generation := joinGroup(c, "", session)
			var other string
			var otherGeneration int32

			c.Go("another member", func(c *script.Client) {
				other, otherGeneration = joinGroup(c, "", session)
			})
			awaitRebalance(c, first, generation, "a member that joins")
			s.ExpectCode(c.CommitOffset(first, generation, 5), nil, "commit before the member joins again")
			// The first member heartbeats, but does not rejoin.
			for i := 0; i < 40 && other == ""; i++ {
				c.Sleep(100 * time.Millisecond)
				sendHeartbeat(c, first, nil, generation)
			}
			s.Must(other != "", checker.Liveness, "a rebalance with a timeout of %v has not ended after 4 s", session)
			s.Must(otherGeneration > generation, checker.GenerationsIncrease, "generation %d is not above the previous generation %d",
				otherGeneration, generation)
			var back string

			c.Go("the first member", func(c *script.Client) {
				back, _ = joinGroup(c, "", session)
			})
			awaitRebalance(c, other, otherGeneration, "the member that comes back")
			other, otherGeneration = joinGroup(c, other, session)
			for i := 0; i < 10 && back == ""; i++ {
				c.Sleep(100 * time.Millisecond)
			}
			s.Must(back != "", checker.Liveness, "the second member did not join the new generation")
			leaveGroup(c, back)
			awaitRebalance(c, other, otherGeneration, "the member that leaves")
		})
	})
}

// joinAlone joins as the group's only member, without sending SyncGroup.
func joinAlone(c *script.Client, session, rebalance time.Duration) *kmsg.JoinGroupResponse {
	resp := c.CallCoordinator(joinRequest(session, rebalance))
	c.ExpectCode(resp.ErrorCode, nil, "join")
	return resp
}

// joinRequest returns a JoinGroup request without a member id.
func joinRequest(session, rebalance time.Duration) *kmsg.JoinGroupRequest {
	return as("", -1).Join(3, session, rebalance, nil, "all")
}

// abandonedSync checks that a pending SyncGroup fails at once when the group's leader leaves.
func abandonedSync(r *harness.Run) {
	r.Set("group.initial.rebalance.delay.ms", "500")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("create the coordinator", func(c *script.Client) { c.FindCoordinator() })
		const timeout = 30 * time.Second
		members := 0
		answered := false
		s.Client("join with two members", func(c *script.Client) {
			for range 2 {
				c.Go("member", func(c *script.Client) {
					j := joinAlone(c, timeout, timeout)
					members++

					if j.LeaderID == j.MemberID {
						c.Sleep(time.Second)
						leaveGroup(c, j.MemberID)
						return
					}
					c.Expect(as(j.MemberID, j.Generation).Sync(2, "all"), kerr.RebalanceInProgress, "sync without a leader")
					answered = true
				})
			}
			c.Sleep(3 * time.Second)
			s.Must(members == 2, checker.StepsSucceed, "%d members have joined, want 2", members)
			s.Must(answered, checker.TimelyResponses, "a SyncGroup is still pending 1.5 s after the group leader left")
		})
	})
}

// subscriber is a member of a classic group. `offers` lists the protocols that it supports, in order of
// preference. `reads` stands for its subscription, and goes into the metadata of each protocol.
type subscriber struct {
	id       string
	offers   []string
	reads    string
	response *kmsg.JoinGroupResponse // nil while its JoinGroup is pending
}

func (m *subscriber) metadata(protocol string) string { return protocol + ": " + m.reads }

// subscribe sends m's JoinGroup request from a new task, and returns at once. The response appears in
// m.response.
func subscribe(c *script.Client, m *subscriber) {
	m.response = nil
	req := joinRequest(time.Second, 5*time.Second)
	req.MemberID = m.id
	req.Protocols = nil
	if m.reads == "c" {
		req.RebalanceTimeoutMillis = 1000 // this shorter timeout must have no effect, since a group uses the longest timeout of its members
	}
	for _, name := range m.offers {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: []byte(m.metadata(name))})
	}
	c.Go("the member that reads "+m.reads, func(c *script.Client) { m.response = c.Call(req) })
	c.Sleep(100 * time.Millisecond)
}

// completeRebalance waits until all members are in one generation, and then sends their SyncGroup requests.
// members[0] must be the leader, and must receive each member's metadata for the chosen protocol.
func completeRebalance(c *script.Client, protocol string, members ...*subscriber) {
	says := map[string]string{}
	for _, m := range members {
		c.Retry(50, 100*time.Millisecond, func() bool { return m.response != nil })
		c.Must(m.response != nil, checker.Liveness, "the member that subscribes to %s has not joined a generation", m.reads)
		c.ExpectCode(m.response.ErrorCode, nil, "JoinGroup of the member that subscribes to "+m.reads)
		c.Must(m.id == "" || m.id == m.response.MemberID, checker.OneOwnerPerPartition, "member %s rejoins, and gets the different member id %s",
			m.id, m.response.MemberID)
		m.id = m.response.MemberID
		says[m.id] = m.metadata(protocol)
	}
	lead := members[0].response
	heard := map[string]string{}
	for _, m := range lead.Members {
		heard[m.MemberID] = string(m.ProtocolMetadata)
	}
	c.Must(lead.LeaderID == lead.MemberID, checker.StepsSucceed, "the first member is not the group leader")
	chosen := lead.Protocol
	c.Must(chosen != nil, checker.OneOwnerPerPartition, "no protocol is chosen")
	c.Must(*chosen == protocol, checker.OneOwnerPerPartition, "the chosen protocol is %q, but most members prefer %q", *chosen, protocol)
	c.Must(maps.Equal(heard, says), checker.OneOwnerPerPartition, "the group leader gets the subscriptions %q, but the members sent %q", heard, says)
	for _, m := range members {
		c.Succeed(as(m.id, lead.Generation).Sync(2, "all"))
	}

}

// changedSubscription checks that the leader receives the new subscription of a member that rejoins a stable
// group. A member's session does not expire while its JoinGroup waits for a slow member.
func changedSubscription(r *harness.Run) {
	r.Set("group.min.session.timeout.ms", "100")
	r.Set("group.initial.rebalance.delay.ms", "500")
	script.Single(r, func(s *script.Script) {
		s.Client("subscribe, then change the subscription", func(c *script.Client) {
			c.Plain.RequestTimeout = 20 * time.Second
			c.FindCoordinator()
			committedOffset(c) // waits until the coordinator has loaded its state
			first := &subscriber{reads: "a", offers: []string{"range", "sticky"}}
			second := &subscriber{reads: "b", offers: []string{"sticky", "range"}}
			third := &subscriber{reads: "c", offers: []string{"sticky", "range"}}
			for _, m := range []*subscriber{first, second, third} {
				subscribe(c, m)
			}
			completeRebalance(c, "sticky", first, second, third)
			generation := first.response.Generation
			second.reads = "b and d"
			second.offers = []string{"range", "sticky"}
			subscribe(c, second)
			subscribe(c, third)
			for range 6 { // the first member is slow to rejoin
				code := sendHeartbeat(c, first.id, nil, generation)
				s.ExpectCode(code, kerr.RebalanceInProgress, "heartbeat after another member changed its subscription")
				c.Sleep(500 * time.Millisecond)
			}
			subscribe(c, first)
			completeRebalance(c, "range", first, second, third)
		})
	})
}
