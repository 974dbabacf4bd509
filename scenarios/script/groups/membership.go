package groups

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// joinGroup joins and syncs as the group's only member.
func joinGroup(c *script.Client, member string, session time.Duration) (id string, generation int32) {
	reads := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	joined := c.CallCoordinator(as(member, -1).Join(3, session, session, reads.AppendTo(nil), "all"))
	c.ExpectCode(joined.ErrorCode, nil, "join")
	sync := as(joined.MemberID, joined.Generation).Sync(2, "all")
	wire.AddAssignment(sync, joined.MemberID, []byte("everything"))
	c.ExpectCode(c.CallCoordinator(sync).ErrorCode, nil, "sync")
	return joined.MemberID, joined.Generation
}

// as returns a dynamic member of group "g".
func as(id string, generation int32) wire.Member {
	return wire.Member{Group: "g", ID: id, Generation: generation}
}

func committedOffset(c *script.Client) int64 {
	return c.CallCoordinator(offsetFetch()).Topics[0].Partitions[0].Offset
}

func groupState(c *script.Client, want, when string) {
	got := c.Call(&kmsg.DescribeGroupsRequest{Version: 3, Groups: []string{"g"}}).Groups[0].State
	c.Must(got == want, checker.Liveness, "the group is %s %s, want %s", got, when, want)
}

func sendHeartbeat(c *script.Client, member string, instance *string, generation int32) int16 {
	return c.Code(wire.Member{Group: "g", ID: member, Instance: instance, Generation: generation}.Heartbeat(3))
}

// livingMember checks that either heartbeats or commits keep a member in its group. After a broker restart the
// member's session starts again, and can still expire.
func livingMember(r *harness.Run) {
	r.Set("group.min.session.timeout.ms", "100")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("stay in the group by heartbeats, then by commits", func(c *script.Client) {
			c.FindCoordinator()
			member, generation := joinGroup(c, "", time.Second)
			for i := range 8 {
				c.Sleep(600 * time.Millisecond)
				code := int16(0)
				if i < 4 {
					code = sendHeartbeat(c, member, nil, generation)
				} else {
					code = c.CommitOffset(member, generation, int64(i))
				}
				s.Must(code == 0, checker.Liveness, "heartbeat or commit %d, sent 600 ms after the last with a session timeout of 1 s, returned %s",
					i, client.CodeName(code))
			}
		})
		s.CrashAndRestart(false)
		s.Client("send no heartbeats after the restart", func(c *script.Client) {
			c.FindCoordinator()
			if committedOffset(c) == 7 {
				c.Sleep(1500 * time.Millisecond)
				groupState(c, "Empty", "1.5 session timeouts after the restart")
			}
		})
	})
}

// joinStatic joins as a static member, and returns its assignment.
func joinStatic(c *script.Client, instance string) (id string, generation int32, share string) {
	m := wire.Member{Group: "g", Instance: &instance}
	j := c.CallCoordinator(m.Join(5, 30*time.Second, 5*time.Second, nil, "all"))
	c.ExpectCode(j.ErrorCode, nil, "join of a static member")
	m.ID, m.Generation = j.MemberID, j.Generation
	sync := m.Sync(3, "all")
	if j.LeaderID == j.MemberID {
		wire.AddAssignment(sync, j.MemberID, []byte("everything"))
	}
	got := c.CallCoordinator(sync)
	c.ExpectCode(got.ErrorCode, nil, "sync of a static member")
	return j.MemberID, j.Generation, string(got.MemberAssignment)
}

// staticMember checks that a restarted static member keeps its assignment without a rebalance, and that its
// old member id is fenced, also across a broker restart. A static member that misses a rebalance stays until
// its session expires.
func staticMember(r *harness.Run) {
	r.Set("group.initial.rebalance.delay.ms", "0")
	instance := "one"
	var old string
	var generation int32
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		takeOver := func(c *script.Client) {
			id, g, share := joinStatic(c, instance)
			s.Must(share == "everything", checker.OneOwnerPerPartition, "the static member got the wrong assignment %q", share)
			if old != "" {
				s.Must(g == generation, checker.GenerationsIncrease, "a restarted static member joined generation %d, want %d", g, generation)
				s.Must(id != old, checker.OneOwnerPerPartition, "a restarted static member got its old member id")
				s.ExpectCode(sendHeartbeat(c, old, &instance, g), kerr.FencedInstanceID, "heartbeat of the replaced instance")
			}
			s.ExpectCode(sendHeartbeat(c, id, &instance, g), nil, "heartbeat of the new instance")
			old = id
			generation = g
		}
		s.Client("start and restart a static member", func(c *script.Client) {
			c.FindCoordinator()
			takeOver(c)
			takeOver(c)
		})
		s.CrashAndRestart(false)
		s.Client("start after the broker's restart", takeOver)
		s.Client("rebalance without the static member", func(c *script.Client) {
			c.Plain.RequestTimeout = 20 * time.Second
			_, next := joinGroup(c, "", 6*time.Second)
			s.Must(next > generation, checker.GenerationsIncrease, "generation %d is not above the previous generation %d", next, generation)
			code := sendHeartbeat(c, old, &instance, generation)
			s.ExpectCode(code, kerr.IllegalGeneration, "heartbeat of a static member that missed a rebalance, in its old generation")
			s.ExpectCode(sendHeartbeat(c, old, &instance, next), nil, "heartbeat of a static member that missed a rebalance, in the new generation")
		})
	})
}
