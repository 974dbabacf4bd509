package quorum_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

func TestThreeHostsElectAndReplicate(t *testing.T) {
	for _, static := range []bool{false, true} {
		c := newCluster(t, 1, 3, sched.Calm())
		c.static = static
		c.up(3)
		c.moreAcked(50)
		c.converge()
		if len(c.leaders) != 1 {
			t.Errorf("static %v: leaders %v where nothing happened", static, c.leaders)
		}
	}
}

func TestTheLeaderIsKilledAndComesBack(t *testing.T) {
	c := newCluster(t, 2, 3, sched.Calm())
	c.up(3)
	for range 4 {
		c.moreAcked(10)
		l := c.leader()
		l.kill(true)
		began := c.s.Now()
		c.moreAcked(10)
		if took := c.s.Now().Sub(began); took > 6*time.Second {
			t.Errorf("%v without a leader", took)
		}
		l.boot()
		c.converge()
	}
	c.reached("quorum-leader-elected", "quorum-vote-granted", "quorum-follower")
}

// An isolated leader resigns on its own (KAFKA-15489). The records that it appended while isolated are
// truncated when it follows the next leader.
func TestAnIsolatedLeaderResignsAndItsTailIsTruncated(t *testing.T) {
	c := newCluster(t, 3, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	old := c.leader()
	committed, end := old.inc.host.HighWatermark(), old.inc.log.LogEndOffset()
	c.isolate(old)
	c.until("a tail that nobody else has", time.Second, func() bool { return old.inc.log.LogEndOffset() > end })
	c.until("the leader resigns", 4*time.Second, func() bool { return !old.inc.leads() })
	c.until("another leader", 10*time.Second, func() bool { l := c.leader(); return l != nil && l != old })
	c.moreAcked(10)
	c.net.HealAll()
	c.converge()
	c.reached("quorum-quorum-lost", "quorum-leader-resigned", "metadata-log-truncated", "quorum-diverged")
	if old.inc.host.HighWatermark() <= committed {
		t.Error("the old leader did not go on")
	}
}

// A leader that shuts down hands over its leadership before any timeout expires.
func TestALeaderThatStopsHandsOver(t *testing.T) {
	c := newCluster(t, 4, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	old := c.leader()
	began := c.s.Now()
	old.inc.g.Go("resign", old.inc.host.Resign)
	c.until("another leader", time.Minute, func() bool { l := c.leader(); return l != nil && l != old })
	if took := c.s.Now().Sub(began); took > 200*time.Millisecond {
		t.Errorf("handing over took %v", took)
	}
	c.moreAcked(10)
	old.inc.g.Stop()
	c.until("the process ends", time.Minute, func() bool { return old.inc.g.Len() == 0 })
	old.kill(false)
	c.moreAcked(10)
	old.boot()
	c.converge()
}

// A voter whose log ends below the leader's log start installs the leader's snapshot. Its listeners get the
// difference as a delta.
func TestALaggingVoterInstallsASnapshot(t *testing.T) {
	c := newCluster(t, 5, 3, sched.Calm())
	c.snapshotBytes = 4 << 10
	c.up(3)
	c.moreAcked(20)
	lagging := c.members[0]
	if lagging == c.leader() {
		lagging = c.members[1]
	}
	c.isolate(lagging)
	c.until("snapshots beyond the log of the one that is cut off", time.Minute, func() bool {
		l := c.leader()
		return l != nil && l.inc.log.LogStartOffset() > lagging.inc.log.LogEndOffset()
	})
	c.net.HealAll()
	c.converge()
	c.until("the snapshot is installed", time.Second, func() bool { return c.counts["metadata-snapshot-installed"] > 0 })
	if lagging.inc.log.LogStartOffset() == 0 {
		t.Error("it has a log from the beginning")
	}
	// The node restarts from the installed snapshot.
	lagging.kill(true)
	c.moreAcked(5)
	lagging.boot()
	c.converge()
	// An empty observer begins with the snapshot, too.
	o := c.add()
	o.observer = true
	c.format(o, 0)
	o.boot()
	c.converge()
	if o.inc.log.LogStartOffset() == 0 {
		t.Error("the observer began at offset 0")
	}
}

func TestALargeBatchAndASnapshotCrossASlowLinkOnce(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		c := newCluster(t, 5, 1, sched.Calm())
		if snapshot {
			c.snapshotBytes = 4 << 10
		}
		c.members[0].silent = true
		c.format(c.members[0], 1)
		c.members[0].boot()
		c.until("a leader", time.Second, func() bool { return c.leader() != nil })
		last := c.append(meta.Record{Body: &meta.ConfigRecord{ResourceType: meta.BrokerResource, Name: "large", Value: new(strings.Repeat("x", 30_000))}})
		c.pass(time.Second)

		slow := simnet.Calm()
		slow.BytesPerSec = 3000
		slow.Window = 512
		c.net.SetConfig(slow)
		o := c.add()
		o.observer = true
		c.format(o, 0)
		o.boot()
		c.until("a transfer of 10 s", 12*time.Second, func() bool { return o.seen >= last })
		if installed := c.counts["metadata-snapshot-installed"] > 0; installed != snapshot {
			t.Errorf("a snapshot was installed: %t, want %t", installed, snapshot)
		}
	}
}

func TestAFollowerOfAnIdleQuorumStartsFromItsSnapshot(t *testing.T) {
	c := newCluster(t, 5, 3, sched.Calm())
	c.configure = func(cfg *quorum.Config) { cfg.SnapshotInterval = time.Second }
	for _, m := range c.members {
		m.silent = true
	}
	c.up(3)
	c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil })
	c.pass(5 * time.Second) // every member writes a snapshot of its whole log
	leader := c.leader()
	follower, end := c.members[int(leader.id)%3], leader.inc.log.LogEndOffset()
	if follower == leader {
		t.Fatal("the test needs a follower")
	}
	follower.kill(false)
	follower.boot()
	c.until("the follower's first image", 10*time.Second, func() bool { return follower.inc.image.Offset == end-1 })
}

func TestAnOldChangeIsSnapshottedAndRetentionKeepsTheLog(t *testing.T) {
	for _, retention := range []*quorum.Retention{nil, {Bytes: -1, Ms: time.Hour.Milliseconds()}} {
		c := newCluster(t, 5, 1, sched.Calm())
		c.configure = func(cfg *quorum.Config) { cfg.SnapshotInterval, cfg.Retention = 10*time.Second, retention }
		c.members[0].silent = true
		c.format(c.members[0], 1)
		c.members[0].boot()
		c.until("a leader", time.Second, func() bool { return c.leader() != nil })
		for want := 1; want <= 4; want++ {
			c.append(meta.Record{Body: &meta.NoOpRecord{}})
			c.pass(8 * time.Second)
			early := c.counts["metadata-snapshot"]
			c.pass(time.Minute)
			if got := c.counts["metadata-snapshot"]; early != want-1 || got != want {
				t.Fatalf("after change %d: %d snapshots within the interval, and %d a minute later", want, early, got)
			}
		}
		if start := c.leader().inc.log.LogStartOffset(); (start == 0) != (retention != nil) {
			t.Errorf("with retention %v the log starts at %d", retention, start)
		}
	}
}

// If a leader's snapshot replaces the log before the listener has seen a topic's deletion, the listener still
// gets the deletion after a restart.
func TestAnUnseenDeletionOutlivesTheLog(t *testing.T) {
	c := newCluster(t, 6, 3, sched.Calm())
	c.snapshotBytes = 4 << 10
	c.up(3)
	c.moreAcked(5)
	lagging := c.members[0]
	if lagging == c.leader() {
		lagging = c.members[1]
	}
	id := meta.UUID{6: 0x40, 8: 0x80, 15: 9}
	made := c.append(meta.Record{Body: &meta.TopicRecord{Name: "t", TopicID: id}})
	c.until("the topic is seen", time.Minute, func() bool { return lagging.inc.image.Offset >= made })
	lagging.slow = true
	gone := c.append(meta.Record{Body: &meta.RemoveTopicRecord{TopicID: id}})
	c.until("its deletion is replayed", time.Minute, func() bool { return lagging.inc.host.HighWatermark() > gone })
	c.isolate(lagging)
	c.until("snapshots beyond the log of the one that is cut off", time.Minute, func() bool {
		l := c.leader()
		return l != nil && l.inc.log.LogStartOffset() > lagging.inc.log.LogEndOffset()
	})
	c.net.HealAll()
	c.until("the snapshot is installed", time.Minute, func() bool { return lagging.inc.log.LogStartOffset() > gone })
	if len(lagging.inc.deleted) > 0 {
		t.Fatal("the listener saw the deletion")
	}
	lagging.kill(true)
	lagging.slow = false
	lagging.boot()
	c.converge()
	if !slices.Contains(lagging.inc.deleted, id) {
		t.Errorf("the listener is told of %v", lagging.inc.deleted)
	}
}

// A node that lost its quorum-state file has forgotten its vote. It grants none until it has rejoined.
func TestALostQuorumStateAllowsNoSecondVote(t *testing.T) {
	c := newCluster(t, 6, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	for _, m := range c.members {
		c.converge()
		_, epoch := m.inc.host.Leader()
		c.isolate(m)
		if !c.grantsVote(m, epoch+1, c.members[m.id%3]) {
			t.Fatalf("%s refuses its first vote", m.name)
		}
		m.kill(true)
		c.do(m.name+"/lose", func(tk *task.T, rt *sched.Runtime) error {
			d := m.disk.Mount(rt)
			defer d.Kill()
			if err := d.Remove(tk, "/data/__cluster_metadata-0/quorum-state"); err != nil {
				return err
			}
			return d.SyncDir(tk, "/data/__cluster_metadata-0")
		})
		m.boot()
		c.until("the restart", time.Minute, func() bool { return m.inc.host != nil })
		delete(c.votes, [2]int32{epoch + 1, m.id}) // noteVote cannot tell a provisional vote from a granted one
		if c.grantsVote(m, epoch+1, c.members[(m.id+1)%3]) {
			t.Fatalf("%s votes twice in epoch %d", m.name, epoch+1)
		}
		for _, o := range c.members {
			c.net.Heal(m.name, o.name)
			c.net.Heal(o.name, m.name)
		}
		c.until("the voter catches up", time.Minute, func() bool { return !m.inc.host.CatchingUp() })
		c.moreAcked(10)
	}
	c.converge()
}

// grantsVote asks a voter to vote for a candidate whose log is longer than its own.
func (c *cluster) grantsVote(voter *member, epoch int32, candidate *member) (granted bool) {
	c.Helper()
	req := &kmsg.VoteRequest{Version: 2, VoterID: voter.id, Topics: []kmsg.VoteRequestTopic{{
		Topic: quorum.ClusterMetadata,
		Partitions: []kmsg.VoteRequestTopicPartition{{
			CandidateEpoch: epoch, CandidateID: candidate.id, CandidateDirectoryID: candidate.dir, VoterDirectoryID: voter.dir,
			LastOffsetEpoch: epoch - 1, LastOffset: 1 << 30,
		}},
	}}}
	c.runOn(voter, func(t *task.T, h *quorum.Host) {
		resp := h.Vote(t, req, "CONTROLLER")
		if resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			c.Errorf("%s did not consider the request: %+v", voter.name, resp)
			return
		}
		granted = resp.Topics[0].Partitions[0].VoteGranted
	})
	return granted
}

func TestVotersAreAddedAndRemoved(t *testing.T) {
	c := newCluster(t, 7, 3, sched.Calm())
	joiner := c.add()
	c.up(3)
	c.moreAcked(10)
	add := func(want int16) {
		t.Helper()
		var code int16
		c.runOn(c.leader(), func(tk *task.T, h *quorum.Host) { code = h.AddVoter(tk, adding(joiner)).ErrorCode })
		if code != want {
			t.Errorf("adding: %v", kerr.ErrorForCode(code))
		}
	}
	c.converge()
	add(0)
	if got := c.describeQuorum(); len(got.CurrentVoters) != 4 || len(got.Observers) != 0 {
		t.Errorf("%+v", got)
	}
	add(kerr.DuplicateVoter.Code)
	c.moreAcked(10)
	// Remove the leader. It commits the change without counting itself, and resigns.
	old := c.leader()
	remove := func(want int16) {
		t.Helper()
		var code int16
		c.runOn(c.leader(), func(tk *task.T, h *quorum.Host) { code = h.RemoveVoter(tk, removing(old)).ErrorCode })
		if code != want {
			t.Errorf("removing: %v", kerr.ErrorForCode(code))
		}
	}
	remove(0)
	c.until("another leader", 10*time.Second, func() bool { l := c.leader(); return l != nil && l != old })
	c.moreAcked(10)
	remove(kerr.VoterNotFound.Code)
	if got := c.describeQuorum(); len(got.CurrentVoters) != 3 || len(got.Observers) != 1 || got.Observers[0].ReplicaID != old.id {
		t.Errorf("%+v", got)
	}
	// All four nodes, including the removed voter, converge after a restart.
	for _, m := range c.members {
		m.kill(true)
		m.boot()
	}
	c.moreAcked(10)
	c.converge()
	c.reached("quorum-voter-added", "quorum-voter-removed", "quorum-removed")
}

// The leader still has a connection to the node's earlier process.
func TestARestartedVoterIsAddedAtTheFirstAttempt(t *testing.T) {
	c := newCluster(t, 7, 3, sched.Calm())
	c.up(3)
	c.converge()
	m := c.members[slices.IndexFunc(c.members, func(m *member) bool { return m != c.leader() })]
	if code := c.change(func(tk *task.T, h *quorum.Host) int16 { return h.RemoveVoter(tk, removing(m)).ErrorCode }); code != 0 {
		t.Fatalf("removing: %v", kerr.ErrorForCode(code))
	}
	m.kill(false)
	m.boot()
	c.moreAcked(10)
	c.converge()
	var code int16
	c.runOn(c.leader(), func(tk *task.T, h *quorum.Host) { code = h.AddVoter(tk, adding(m)).ErrorCode })
	if code != 0 {
		t.Errorf("adding: %v", kerr.ErrorForCode(code))
	}
}

// The quorum is idle, so no commit follows the snapshot from which the node learns of its removal.
func TestAVoterThatASnapshotRemovesJoinsAgain(t *testing.T) {
	c := newCluster(t, 5, 3, sched.Calm())
	c.configure = func(cfg *quorum.Config) { cfg.SnapshotInterval = time.Second }
	c.up(3)
	c.moreAcked(10)
	removed := c.members[int(c.leader().id)%3]
	removed.inc.g.Go("joiner", removed.inc.host.AutoJoin)

	c.isolate(removed)
	if code := c.change(func(t *task.T, h *quorum.Host) int16 { return h.RemoveVoter(t, removing(removed)).ErrorCode }); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	c.until("a gap after the removed node's log", time.Minute, func() bool { return c.leader().inc.log.LogStartOffset() > removed.inc.log.LogEndOffset() })
	for _, m := range c.members {
		m.silent = true
	}
	c.pass(5 * time.Second) // the leader writes a snapshot of its whole log

	c.net.HealAll()
	c.until("three voters", time.Minute, func() bool { return len(c.leader().inc.host.OtherVoters()) == 2 })
	c.reached("metadata-snapshot-installed")
}

func TestANodeJoinsOnceTheLeadersNameResolvesAgain(t *testing.T) {
	c := newCluster(t, 5, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	leader := c.leader()
	removed, other := c.members[int(leader.id)%3], c.members[int(leader.id+1)%3]
	removed.inc.g.Go("joiner", removed.inc.host.AutoJoin)

	c.net.Misresolve(removed.name, leader.name, other.name)
	if code := c.change(func(t *task.T, h *quorum.Host) int16 { return h.RemoveVoter(t, removing(removed)).ErrorCode }); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	c.pass(10 * time.Second)
	c.reached("quorum-join-failed")

	c.net.HealAll()
	c.until("three voters", time.Minute, func() bool { return len(c.leader().inc.host.OtherVoters()) == 2 })
}

// The simulator must check the loop for lost wake-ups however long the log is, but must not blame it for a disk that fills up.
func TestTheLoopPollsOnlyForAFullDisk(t *testing.T) {
	c := newCluster(t, 5, 1, sched.Calm())
	full := false
	looked := false
	c.diskFull = func() bool {
		looked = true
		return full
	}
	c.up(1)
	c.moreAcked(400) // enough for a snapshot on a full disk
	leader := c.leader()
	leader.silent = true
	c.pass(time.Second)

	full = true
	looked = false
	if _, err := leader.inc.rt.NudgeIfIdle(); err != nil || !looked {
		t.Fatalf("the nudge has reached the loop: %t, and found: %v", looked, err)
	}

	leader.silent = false
	c.moreAcked(10)
	c.reached(quorum.SnapshotWritten{}.Name())
}

// A voter change that arrives together with queued records is appended after them.
func TestAVoterChangeFollowsQueuedRecords(t *testing.T) {
	c := newCluster(t, 8, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	l := c.leader()
	other := c.members[l.id%3]
	l.silent = true
	c.pass(time.Second)
	var code int16
	var last int64
	c.runOn(l, func(tk *task.T, h *quorum.Host) {
		next, err := h.NextOffset(l.inc.term)
		value := "queued"
		rec := meta.Record{Body: &meta.ConfigRecord{ResourceType: meta.BrokerResource, ResourceName: value, Name: "k", Value: &value}}
		if err == nil {
			last, err = h.Append(tk.UnixMilli(), l.inc.term, next, []meta.Record{rec})
		}
		if err != nil {
			t.Error(err)
			return
		}
		code = h.RemoveVoter(tk, removing(other)).ErrorCode
	})
	if q := c.describeQuorum(); code != 0 || len(q.CurrentVoters) != 2 || q.HighWatermark != last+2 {
		t.Errorf("%v, voters %v, committed below %d; the records ended at %d", kerr.ErrorForCode(code), q.CurrentVoters, q.HighWatermark, last)
	}
	l.silent = false
	c.moreAcked(10)
	c.converge()
}

func adding(m *member) *kmsg.AddRaftVoterRequest {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID = m.id
	req.VoterDirectoryID = m.dir
	req.TimeoutMillis = 10_000
	e := kmsg.NewAddRaftVoterRequestListener()
	e.Name = "CONTROLLER"
	e.Host = m.name
	e.Port = controllerPort
	req.Listeners = append(req.Listeners, e)
	return req
}

func removing(m *member) *kmsg.RemoveRaftVoterRequest {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = m.id, m.dir
	return req
}

func (c *cluster) describeQuorum() (out kmsg.DescribeQuorumResponseTopicPartition) {
	c.Helper()
	c.runOn(c.leader(), func(t *task.T, h *quorum.Host) {
		req := kmsg.NewPtrDescribeQuorumRequest()
		topic := kmsg.NewDescribeQuorumRequestTopic()
		topic.Topic = quorum.ClusterMetadata
		topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
		req.Topics = append(req.Topics, topic)
		resp := h.Describe(t, req)
		out = resp.Topics[0].Partitions[0]
	})
	return out
}

// A voter that restarts at another address reports it to the leader, which updates the voter set.
func TestAVoterMoves(t *testing.T) {
	c := newCluster(t, 8, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	moved := c.members[0]
	if moved == c.leader() {
		moved = c.members[1]
	}
	moved.kill(false)
	moved.port = controllerPort + 1
	moved.boot()
	c.converge()
	c.until("the voters name the new address", time.Minute, func() bool { return c.counts["quorum-voter-updated"] > 0 })
	// Kill the third voter, so that commits depend on the one that moved.
	for _, m := range c.members {
		if m != moved && m != c.leader() {
			m.kill(false)
			break
		}
	}
	c.moreAcked(10)
}

// Messages of another cluster, for another voter or about another topic are refused.
func TestMisaddressedRequestsAreRejected(t *testing.T) {
	c := newCluster(t, 9, 3, sched.Calm())
	c.up(3)
	c.moreAcked(5)
	first := c.leader()
	first.inc.g.Go("resign", first.inc.host.Resign)
	c.until("another leader", time.Minute, func() bool { l := c.leader(); return l != nil && l != first })
	l := c.leader()
	_, epoch := l.inc.host.Leader()
	vote := func() *kmsg.VoteRequest {
		r := kmsg.NewPtrVoteRequest()
		r.Version, r.VoterID = 2, l.id
		topic := kmsg.NewVoteRequestTopic()
		topic.Topic = quorum.ClusterMetadata
		p := kmsg.NewVoteRequestTopicPartition()
		p.CandidateEpoch = epoch
		p.CandidateID = l.id%3 + 1
		p.VoterDirectoryID = l.dir
		p.LastOffset = 1
		topic.Partitions = append(topic.Partitions, p)
		r.Topics = append(r.Topics, topic)
		return r
	}
	for _, bad := range []struct {
		name      string
		change    func(r *kmsg.VoteRequest)
		top, part int16
	}{
		{"as it should be", func(r *kmsg.VoteRequest) {}, 0, 0},
		{"another cluster", func(r *kmsg.VoteRequest) { r.ClusterID = kmsg.StringPtr("other") }, kerr.InconsistentClusterID.Code, 0},
		{"another topic", func(r *kmsg.VoteRequest) { r.Topics[0].Topic = "t" }, kerr.InvalidRequest.Code, 0},
		{"no topic", func(r *kmsg.VoteRequest) { r.Topics = nil }, kerr.InvalidRequest.Code, 0},
		{"two partitions", func(r *kmsg.VoteRequest) {
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, r.Topics[0].Partitions...)
		}, kerr.InvalidRequest.Code, 0},
		{"another partition", func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].Partition = 1 }, kerr.InvalidRequest.Code, 0},
		{"another voter", func(r *kmsg.VoteRequest) { r.VoterID++ }, 0, kerr.InvalidVoterKey.Code},
		{"another directory", func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].VoterDirectoryID[0]++ }, 0, kerr.InvalidVoterKey.Code},
		{"an old epoch", func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].CandidateEpoch = epoch - 1 }, 0, kerr.FencedLeaderEpoch.Code},
		{"a negative offset", func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].LastOffset = -1 }, 0, kerr.InvalidRequest.Code},
	} {
		c.runOn(l, func(tk *task.T, h *quorum.Host) {
			req := vote()
			bad.change(req)
			resp := h.Vote(tk, req, "CONTROLLER")
			part := int16(0)
			if len(resp.Topics) > 0 {
				part = resp.Topics[0].Partitions[0].ErrorCode
			}
			if resp.ErrorCode != bad.top || part != bad.part {
				t.Errorf("%s: %v, %v", bad.name, kerr.ErrorForCode(resp.ErrorCode), kerr.ErrorForCode(part))
			}
		})
	}
	if _, now := l.inc.host.Leader(); now != epoch || c.leader() != l {
		t.Error("a refused message moved the leader")
	}
	// A node of another cluster reaches the bootstrap servers, and exits with a one-line error.
	other := c.add()
	other.cluster = "other"
	c.format(other, 0)
	other.boot()
	c.until("the node of another cluster ends", 10*time.Second, func() bool { return other.inc.err != nil })
	if text := other.inc.err.Error(); !strings.Contains(text, "other") || strings.Contains(text, "\n") {
		t.Errorf("it says %q", text)
	}
	if other.inc.image.Offset >= 0 || c.leader() != l {
		t.Error("it takes part")
	}
}

// raise calls Host.RaiseVersion on m to raise kraft.version to 1. If dry is set, the call only validates.
func raise(t *testing.T, c *cluster, m *member, dry bool) (code int16, why string, err error) {
	t.Helper()
	c.runOn(m, func(tk *task.T, h *quorum.Host) { code, why, err = h.RaiseVersion(tk, m.inc.term, 1, dry) })
	return code, why, err
}

// A static quorum raises kraft.version under load. Only the leader can do so, and only once it knows every
// voter's directory ID. Voters can then be added and removed. That includes removing a voter that the static
// configuration still lists.
func TestStaticVotersBecomeDynamic(t *testing.T) {
	c := newCluster(t, 21, 3, sched.Calm())
	c.static, c.snapshotBytes = true, 4<<10
	for _, m := range c.members {
		c.format(m, 3)
	}
	a := c.members[0]
	b := c.members[1]
	third := c.members[2]
	a.boot()
	b.boot()
	c.moreAcked(10)
	const unknownDirectory = "directory id of voter 3 is not known"
	if code, why, err := raise(t, c, c.leader(), false); err != nil || code != kerr.InvalidUpdateVersion.Code || !strings.Contains(why, unknownDirectory) {
		t.Errorf("without the third: %v %q %v", kerr.ErrorForCode(code), why, err)
	}
	if code := c.change(func(tk *task.T, h *quorum.Host) int16 { return h.RemoveVoter(tk, removing(third)).ErrorCode }); code != kerr.UnsupportedVersion.Code {
		t.Errorf("removing a configured voter: %v", kerr.ErrorForCode(code))
	}
	third.boot()
	c.converge()
	l := c.leader()
	l.silent = true
	c.pass(time.Second)
	end := l.inc.log.LogEndOffset()
	if code, why, err := raise(t, c, l, true); code != 0 || err != nil || l.inc.host.KRaftVersion() != 0 {
		t.Errorf("dry: %v %q %v", kerr.ErrorForCode(code), why, err)
	}
	for _, m := range c.members {
		if m != l {
			m.inc.term = l.inc.term
			if _, _, err := raise(t, c, m, false); !errors.Is(err, quorum.ErrNotLeader) {
				t.Errorf("%s, a follower: %v", m.name, err)
			}
			m.inc.term = -1
		}
	}
	if got := l.inc.log.LogEndOffset(); got != end {
		t.Errorf("something was written: %d after %d", got, end)
	}
	l.silent = false
	if code, why, err := raise(t, c, l, false); code != 0 || err != nil {
		t.Fatalf("%v %q %v", kerr.ErrorForCode(code), why, err)
	}
	c.moreAcked(10)
	c.converge()
	q := c.describeQuorum()
	if len(q.CurrentVoters) != 3 || len(q.Observers) != 0 {
		t.Errorf("%+v", q)
	}
	for _, v := range q.CurrentVoters {
		if v.ReplicaDirectoryID != c.members[v.ReplicaID-1].dir {
			t.Errorf("voter %d has the directory %x", v.ReplicaID, v.ReplicaDirectoryID)
		}
	}
	fourth := c.add()
	c.format(fourth, 0)
	fourth.boot()
	c.converge()
	if code := c.change(func(tk *task.T, h *quorum.Host) int16 { return h.AddVoter(tk, adding(fourth)).ErrorCode }); code != 0 {
		t.Fatalf("adding: %v", kerr.ErrorForCode(code))
	}
	old := c.leader()
	if code := c.change(func(tk *task.T, h *quorum.Host) int16 { return h.RemoveVoter(tk, removing(old)).ErrorCode }); code != 0 {
		t.Fatalf("removing: %v", kerr.ErrorForCode(code))
	}
	c.until("another leader", 10*time.Second, func() bool { l := c.leader(); return l != nil && l != old })
	c.moreAcked(100) // enough to cause snapshots
	for _, m := range c.members {
		m.kill(true)
		m.boot()
	}
	c.moreAcked(10)
	c.converge()
	if q := c.describeQuorum(); len(q.CurrentVoters) != 3 || len(q.Observers) != 1 || q.Observers[0].ReplicaID != old.id {
		t.Errorf("after a restart: %+v", q)
	}
	c.reached("quorum-version-raised", "quorum-voter-added", "quorum-voter-removed")
}

// change runs fn on the leader, and returns its error code.
func (c *cluster) change(fn func(t *task.T, h *quorum.Host) int16) (code int16) {
	c.Helper()
	c.runOn(c.leader(), func(t *task.T, h *quorum.Host) { code = fn(t, h) })
	return code
}

// An isolated leader appends a raise of kraft.version that no other node receives, so the record is later
// truncated. That node then uses the static voters again, even after a restart, and the next leader can raise
// kraft.version.
func TestTruncationUndoesARaisedVersion(t *testing.T) {
	for _, restart := range []bool{false, true} {
		c := newCluster(t, 22, 3, sched.Calm())
		c.static = true
		c.up(3)
		c.moreAcked(10)
		c.converge()
		old := c.leader()
		c.isolate(old)
		if code, why, err := raise(t, c, old, false); code != 0 || err != nil || old.inc.host.KRaftVersion() != 0 {
			t.Fatalf("%v %q %v, level %d", kerr.ErrorForCode(code), why, err, old.inc.host.KRaftVersion())
		}
		if restart {
			old.kill(true)
			old.boot()
		}
		c.until("another leader", 10*time.Second, func() bool { l := c.leader(); return l != nil && l != old })
		c.moreAcked(10)
		c.net.HealAll()
		c.converge()
		c.reached("metadata-log-truncated")
		for _, m := range c.members {
			if got := m.inc.host.KRaftVersion(); got != 0 {
				t.Errorf("%s shows kraft.version %d", m.name, got)
			}
		}
		// Kill another voter. Records can then be committed only if the old leader counts as a static voter again.
		for _, m := range c.members {
			if m != old {
				m.kill(false)
				c.moreAcked(5)
				m.boot()
				break
			}
		}
		c.converge()
		c.raiseAndVerify()
	}
}
