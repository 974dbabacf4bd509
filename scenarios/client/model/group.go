package model

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
)

// group drives all members of one classic consumer group, so it knows the group's state.
type group struct {
	*Client
	name, coordinator string
	coordinators      coordinators
	session           time.Duration
	members           []*member
	generation        int32
	leader            string
	offset            int64 // the last committed offset, or -1
	topic             string
	// began is the number of trace events when the test of this group started. loads is the result of
	// coordinatorLoads when the group's state was last known, or -1 if the state must survive a reload of the
	// coordinator.
	began uint64
	loads int64
	// lost is set once the model no longer knows the group's state.
	lost   bool
	serial int
}

type member struct {
	*conn
	id                       string
	instance                 *string
	subscription, assignment []byte
	// renewed is a lower bound on the time at which the coordinator last renewed the member's session.
	renewed clock.Instant
}

// CheckGroups takes groups through joins, leaves, restarts and timeouts, and checks every response.
func (c *Client) CheckGroups(topic string) {
	coordinators := watchCoordinators(c.Run)
	for n := 0; c.pause(time.Second); n++ {
		g := &group{Client: c, name: fmt.Sprintf("%s-group%d", c.Name, n), topic: topic, offset: -1, began: c.now(), coordinators: coordinators}
		g.session = harness.LogUniform(c.Rand, 500*time.Millisecond, 3*time.Second).Truncate(time.Millisecond)
		if g.findCoordinator() {
			g.add()
			for !g.lost && !c.Enough() {
				c.step("group", g.idle, g.idle, g.stale, g.fetchOffset, g.add, g.leave, g.fallSilent, g.rejoin, g.restartStatic)
			}
		}
		for _, m := range g.members {
			m.close()
		}
	}
}

func (g *group) coordinatorLoads() int64 {
	probes := g.Run.World.Probes()
	return probes["group-shard-loaded"] + probes["group-append-refused"]
}

// known reports whether the model still knows the group's state. It returns false once a session may have
// expired, or the coordinator may have lost or reloaded state.
func (g *group) known() bool {
	expired := func(m *member) bool { return g.T.Now().Sub(m.renewed) > g.session-g.session/100 }
	reloaded := g.loads >= 0 && g.loads != g.coordinatorLoads()
	g.lost = g.lost || g.Run.LostSince(oracle.OffsetsTopic, g.began) || reloaded || slices.ContainsFunc(g.members, expired)
	return !g.lost
}

// group.must reports a violation if ok is false while the group's state is known. It returns whether the test
// of this group can continue.
func (g *group) must(ok bool, invariant, format string, args ...any) bool {
	if !g.lost {
		g.Rec.Count(checker.ModelGroups, 1)
		if !g.known() {
			g.Rec.Excuse(checker.ModelGroups, checker.UncertainSession)
		}
	}
	if g.known() && !ok {
		g.Rec.Failf(invariant, g.name, "generation %d: %s", g.generation, fmt.Sprintf(format, args...))
		g.lost = true
	}
	return !g.lost
}

func unavailable(code int16) bool {
	return code == noResponse || kerr.IsRetriable(kerr.ErrorForCode(code))
}

// expect checks that code is the error "want", or success if that is nil.
func (g *group) expect(code int16, want *kerr.Error, what string) bool {
	g.lost = g.lost || unavailable(code)
	return g.must(kerr.TypedErrorForCode(code) == want, checker.GenerationsIncrease, "%s returns %s, want %v", what, client.CodeName(code), want)
}

// retried sends a request for member m, and returns its error code. While the coordinator is unavailable, it
// reconnects and resends the request, because a stable group must survive a restart of its coordinator.
func (g *group) retried(m *member, request func(*member, int32) int16, generation int32) int16 {
	code := request(m, generation)
	for unavailable(code) && g.known() && g.rest(g.session/4) {
		m.close()
		m.conn = g.dial(g.coordinator)
		code = request(m, generation)
	}
	return code
}

// renew keeps a member in the group with a heartbeat or a commit.
func (g *group) renew(m *member, byCommit bool) {
	sent := g.T.Now()
	if (byCommit && g.expect(g.commit(m, g.generation), nil, "a commit")) ||
		(!byCommit && g.expect(g.retried(m, g.heartbeat, g.generation), nil, "a heartbeat")) {
		g.noteRenewal(m, sent)
	}
}

// noteRenewal records that g.coordinator has accepted a request of m. That renews nothing if another broker has become the
// coordinator. As in Kafka, the former one accepts heartbeats until it learns of that, while the new one's sessions already run.
func (g *group) noteRenewal(m *member, sent clock.Instant) {
	if !g.coordinators.replaced(g.name, g.coordinator) {
		m.renewed = sent
	}
}

// idle renews every member's session for longer than the session timeout, and checks that no rebalance starts.
func (g *group) idle() {
	byCommit := g.Rand.IntN(3) == 0
	for i := 0; i < 5 && !g.lost && g.rest(g.session*2/3); i++ {
		for _, m := range g.members {
			g.renew(m, byCommit)
		}
	}
	m := g.Pick(g.members...)
	g.expect(g.retried(m, g.syncAgain, g.generation), nil, "a repeated SyncGroup")
}

// stale checks that the coordinator rejects a request with the previous generation, and one from an unknown
// member.
func (g *group) stale() {
	m := g.Pick(g.members...)
	request := g.Pick(g.refusedHeartbeat, g.commit, g.syncAgain)
	g.expect(g.retried(m, request, g.generation-1), kerr.IllegalGeneration, "a request of the previous generation")
	g.expect(request(&member{conn: m.conn, id: "unknown"}, g.generation), kerr.UnknownMemberID, "a request of an unknown member")
}

func (g *group) newSubscription() []byte {
	g.serial++
	return (&kmsg.ConsumerMemberMetadata{Topics: []string{g.topic}, UserData: []byte{byte(g.serial)}}).AppendTo(nil)
}

func (g *group) add() {
	if len(g.members) == 3 {
		return
	}
	m := &member{conn: g.dial(g.coordinator), subscription: g.newSubscription(), renewed: g.T.Now()}
	if g.Rand.IntN(2) == 0 {
		m.instance = kmsg.StringPtr(fmt.Sprint("instance", g.serial))
	}
	g.loads = g.coordinatorLoads()
	g.members = append(g.members, m)
	req := g.joinRequest(m)
	if req.Version >= 4 && m.instance == nil {
		m.send(req)
		resp := m.joined()
		g.expect(resp.ErrorCode, kerr.MemberIDRequired, "a first JoinGroup")
		req.MemberID = resp.MemberID
	}
	m.send(req)
	g.rebalance(m, 0)
}

// drop removes a random member from the model and returns it, without telling the coordinator. It returns nil
// if the group has only one member.
func (g *group) drop() *member {
	if len(g.members) == 1 {
		return nil
	}
	i := g.Rand.IntN(len(g.members))
	m := g.members[i]
	g.known()
	g.members = slices.Delete(g.members, i, i+1)
	g.loads = g.coordinatorLoads()
	return m
}

func (g *group) leave() {
	if m := g.drop(); m != nil {
		g.lost = g.leaveGroup(m) != 0 || g.lost
		m.close()
		g.expect(g.refusedHeartbeat(g.members[0], g.generation), kerr.RebalanceInProgress, "a heartbeat after another member left")
		g.rebalance(nil, 0)
	}
}

func (g *group) fallSilent() {
	if m := g.drop(); m != nil {
		m.close()
		g.rebalance(nil, g.session)
	}
}

// rejoin triggers a rebalance with a JoinGroup from a random member. Only the leader can trigger one with an
// unchanged JoinGroup, so any other member first changes its subscription.
func (g *group) rejoin() {
	m := g.Pick(g.members...)
	g.loads = g.coordinatorLoads()
	if m.id != g.leader {
		m.subscription = g.newSubscription()
	}
	m.send(g.joinRequest(m))
	g.rebalance(m, 0)
}

// restartStatic imitates the restart of a static member by joining again without a member ID. The member must
// keep its assignment, and no rebalance may start (KIP-345).
func (g *group) restartStatic() {
	m := g.Pick(g.members...)
	if m.instance == nil {
		return
	}
	old := *m
	m.id = ""
	m.send(g.joinRequest(m))
	resp := m.joined()
	m.id = resp.MemberID
	if old.id == g.leader {
		g.leader = m.id
	}
	g.expect(resp.ErrorCode, nil, "the JoinGroup of a restarted static member")
	g.must(resp.Generation == g.generation, checker.GenerationsIncrease, "a restarted static member joins another generation, %d", resp.Generation)
	g.expect(g.syncAgain(m, g.generation), nil, "the SyncGroup of a restarted static member")
	g.expect(g.Pick(g.refusedHeartbeat, g.commit)(&old, g.generation), kerr.FencedInstanceID, "a request of a replaced static member")
}

// rebalance takes the group to its next generation. The argument "joining" is a member that has already sent
// its JoinGroup, or nil. The argument "within" is how long the coordinator may take to announce the rebalance
// to the others.
func (g *group) rebalance(joining *member, within time.Duration) {
	others := slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool { return m == joining })
	g.awaitRebalance(others, within)
	for _, m := range others {
		g.expect(g.commit(m, g.generation), nil, "a commit before rejoining")
		m.send(g.joinRequest(m))
	}
	var listed []kmsg.JoinGroupResponseMember
	for _, m := range g.members {
		if g.lost {
			return
		}
		resp := m.joined()
		g.expect(resp.ErrorCode, nil, "JoinGroup")
		g.must(resp.Generation == g.generation+1, checker.GenerationsIncrease, "a member joins the unexpected generation %d", resp.Generation)
		m.id = resp.MemberID
		g.leader = resp.LeaderID
		listed = append(listed, resp.Members...)
	}
	g.generation++
	for _, m := range g.members {
		m.assignment = fmt.Appendf(nil, "%s/%d", m.id, g.generation)
		found := slices.ContainsFunc(listed, func(o kmsg.JoinGroupResponseMember) bool {
			return o.MemberID == m.id && bytes.Equal(o.ProtocolMetadata, m.subscription)
		})
		complete := found && len(listed) == len(g.members)
		g.must(complete, checker.OneOwnerPerPartition, "the leader is not given exactly the %d members and their subscriptions", len(g.members))
	}
	g.expect(g.commit(g.members[0], g.generation), kerr.RebalanceInProgress, "a commit before the assignment")
	for _, m := range g.members {
		m.send(g.syncRequest(m, g.generation))
	}
	for _, m := range g.members {
		if !g.lost && g.expect(g.synced(m), nil, "SyncGroup") {
			g.Run.World.Probe("model-rebalance")
		}
	}
	g.loads = -1 // a stable group is stored, so it must survive coordinator reloads
}

// awaitRebalance sends heartbeats until one announces the rebalance.
func (g *group) awaitRebalance(members []*member, within time.Duration) {
	due := g.T.Now().Add(within + 10*time.Second)
	for len(members) > 0 && g.known() {
		preparing := g.describe(members[0]).State == "PreparingRebalance"
		loads := g.coordinatorLoads()
		for _, m := range members {
			sent := g.T.Now()
			code := g.heartbeat(m, g.generation)
			if is(code, kerr.RebalanceInProgress) || !g.expect(code, nil, "a heartbeat") {
				return
			}
			g.must(!preparing || g.wasLoading(m, loads), checker.GenerationsIncrease, "a heartbeat does not announce the rebalance that DescribeGroups shows")
			g.noteRenewal(m, sent)
		}
		g.must(g.T.Now() < due, checker.TimelyResponses, "a silent member is not removed after its session of %v", g.session)
		g.rest(g.session / 4)
	}
}

// refusedHeartbeat sends a heartbeat that should be rejected, and returns the error code. A coordinator that
// is still loading accepts every heartbeat. If that may be why the heartbeat succeeded, refusedHeartbeat
// returns COORDINATOR_LOAD_IN_PROGRESS.
func (g *group) refusedHeartbeat(m *member, generation int32) int16 {
	loads := g.coordinatorLoads()
	code := g.heartbeat(m, generation)
	if code == 0 && g.wasLoading(m, loads) {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return code
}

// wasLoading reports whether the coordinator may have been loading at any time since an earlier call of
// coordinatorLoads. loads is that call's result.
func (g *group) wasLoading(m *member, loads int64) bool {
	if !unavailable(g.describe(m).ErrorCode) && loads == g.coordinatorLoads() {
		return false
	}
	g.Rec.Count(checker.ModelGroups, 1)
	return g.Rec.Excuse(checker.ModelGroups, checker.LoadingCoordinator)
}

// coordinators knows which broker has loaded each partition of __consumer_offsets in the highest leader epoch.
type coordinators struct {
	partitions int32
	latest     map[int32]shardLoad
}

type shardLoad struct {
	epoch int32
	addr  string
}

// watchCoordinators follows the loads from now on.
func watchCoordinators(r *harness.Run) coordinators {
	c := coordinators{partitions: r.Config.OffsetsTopicPartitions, latest: map[int32]shardLoad{}}
	r.Observe(func(s *harness.Server, e event.Event) {
		if loaded, ok := e.(coord.ShardLoaded); ok {
			c.noteLoad(loaded.Partition, shardLoad{epoch: loaded.Epoch, addr: s.Addr()})
		}
	})
	return c
}

func (c coordinators) noteLoad(partition int32, load shardLoad) {
	if load.epoch >= c.latest[partition].epoch {
		c.latest[partition] = load
	}
}

// replaced reports whether another broker than the one at addr is known to have taken the group over.
func (c coordinators) replaced(group, addr string) bool {
	load, known := c.latest[coord.Partition(group, c.partitions)]
	return known && load.addr != addr
}
