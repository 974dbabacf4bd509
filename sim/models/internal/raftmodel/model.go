// Package raftmodel runs up to seven instances of raft.Core on a network that loses, repeats and reorders
// messages, and on disks that lose what was not synced. It checks votes and commits against what is on those
// disks.
package raftmodel

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/node/raft"
	"seedlog/sim/model"
)

// Model is the randomized model test of package raft.
var Model = model.Model{
	Name: "raft", Doc: "a quorum keeps one committed log through crashes, losses and voter changes (I9, I10, I35)", Run: run, Cases: 8,
	Probes: []string{
		"crash", "diverged", "install", "snapshot", "committed", "leader", "quorum-lost", "removed", "voter-added", "voter-removed",
		"version-raised", "raft.AddVoter=0", "raft.RaiseVersion=95",
	},
}

func run(t *model.T) {
	m := newCluster(t)
	for range 3000 {
		m.chaos()
	}
	m.heal()
	m.isolateLeader()
}

// isolateLeader disconnects the leader from the other voters, but not from observers. The leader must then resign
// (KIP-996).
func (m *cluster) isolateLeader() {
	leader := m.nodes[m.oracle.leaders[slices.Max(slices.Collect(maps.Keys(m.oracle.leaders)))]-1]
	voters := leader.storedVoters()
	if len(voters) == 1 && isIn(voters, leader.key) {
		return
	}
	m.trace("node %d is isolated", leader.key.ID)
	for _, v := range voters {
		m.disconnected[[2]int32{v.Key.ID, leader.key.ID}], m.disconnected[[2]int32{leader.key.ID, v.Key.ID}] = true, true
	}
	for until := m.now.Add(10 * time.Second); leader.core.Role() == raft.Leader; m.now = m.now.Add(50 * time.Millisecond) {
		if m.now > until {
			m.t.Fatalf("node %d still leads ten seconds after it last heard of a voter", leader.key.ID)
		}
		for range len(m.net) {
			m.deliver(0)
		}
		m.tick()
	}
}

// deliver removes the i-th message from the network and passes it to its recipient. The message is lost if the
// recipient is down or the link is disconnected.
func (m *cluster) deliver(i int) {
	e := m.net[i]
	m.net = slices.Delete(m.net, i, i+1)
	to := m.nodes[e.to-1]
	if to.core == nil || m.disconnected[[2]int32{e.from, e.to}] {
		return
	}
	if e.reply != nil {
		if e.boot == to.boot {
			to.arrived(e)
		}
		return
	}
	to.nextID++
	to.pending[to.nextID] = e
	to.step(raft.Request{ID: to.nextID, Body: e.body}, nil)
}

// snapshotSeq is the sequence number of all FetchSnapshot requests. The model sends these itself, so raft.Core
// does not number them.
const snapshotSeq = 1 << 60

func (n *node) arrived(e envelope) {
	if e.seq != snapshotSeq {
		r := *e.reply
		r.Records = len(e.records) > 0
		n.step(raft.Response{Seq: e.seq, Reply: r}, &e)
		return
	}
	n.step(raft.SnapshotPart{Reply: *e.reply}, nil)
	if n.core == nil || n.install == nil {
		return
	}
	id := n.install.ID
	if e.reply.Code != 0 || (!n.m.calm && n.m.rnd.IntN(5) == 0) { // the download may also fail on the disk
		n.install = nil
		n.step(raft.SnapshotFailed{ID: id}, nil)
		return
	}
	if e.snap.id != id {
		return
	}
	n.install = nil
	n.disk = store{start: id.EndOffset, snap: e.snap, state: n.disk.state}
	done := raft.SnapshotInstalled{ID: id, KRaftVersion: n.m.level}
	if e.snap.voters != nil {
		done.Voters = e.snap.voters.Voters
		done.KRaftVersion = 1
	}
	n.m.trace("node %d installs %v", n.key.ID, id)
	n.step(done, nil)
}

// chaos performs one random step or fault.
func (m *cluster) chaos() {
	n := m.nodes[m.rnd.IntN(len(m.nodes))]
	switch p := m.rnd.IntN(1000); {
	case p < 600 && len(m.net) > 0:
		i := m.rnd.IntN(min(len(m.net), 8))
		if m.rnd.IntN(15) == 0 && m.t.Enabled("lose message") {
			if e := m.net[i]; e.reply == nil && e.from != 0 && m.rnd.IntN(2) == 0 {
				m.lost(e)
			}
			m.net = slices.Delete(m.net, i, i+1)
			return
		}
		m.deliver(i)
	case p < 780:
		long := 40
		if m.rnd.IntN(30) == 0 && m.t.Enabled("long pause") {
			long = 1500
		}
		m.now = m.now.Add(time.Duration(m.rnd.IntN(long)) * time.Millisecond)
	case p < 900:
		m.work(n)
	case p < 910 && m.busy:
		m.ifEnabled("change voters", m.admin)
	case p < 910:
		m.ifEnabled("snapshot", func() { m.snapshot(n) })
	case p < 915:
		m.ifEnabled("crash", n.crash)
	case p < 940 && n.core == nil:
		n.start()
	case p < 944:
		other := m.nodes[m.rnd.IntN(len(m.nodes))]
		m.ifEnabled("cut link", func() { m.disconnected[[2]int32{n.key.ID, other.key.ID}] = true })
	case p < 960:
		clear(m.disconnected)
	case p < 964 && n.core != nil:
		m.ifEnabled("resign", n.resign)
	case p < 966 && n.core != nil:
		m.ifEnabled("fail log", n.failLog)
	case p < 982:
		m.ifEnabled("change voters", m.admin)
	case p < 986 && n.core != nil && len(m.oracle.committed) > 0:
		m.ifEnabled("report commit", n.reportCommit)
	case p < 990 && n.core != nil:
		n.checkDescription()
	case p < 996 && m.level > 0:
		m.ifEnabled("fetch from another directory", m.fetchFromTwin)
	}
	m.tick()
}

func (m *cluster) ifEnabled(operation string, do func()) {
	if m.t.Enabled(operation) {
		do()
	}
}

func (n *node) resign() {
	n.step(raft.Resign{}, nil)
	n.crash()
}

func (n *node) failLog() {
	n.step(raft.Failed{}, nil)
	if n.core != nil && n.core.Role() == raft.Leader {
		n.m.t.Fatalf("node %d leads with a failed log", n.key.ID)
	}
	n.crash()
}

func (n *node) reportCommit() {
	committed := n.m.oracle.committed
	end := 1 + n.m.rnd.IntN(len(committed))
	n.step(raft.CommitReported{End: raft.EpochEnd{Epoch: committed[end-1].epoch, EndOffset: int64(end)}}, nil)
}

// fetchFromTwin sends each leader a Fetch from its log end, in the name of a node that has another directory. That node is no
// voter (KIP-853), so its Fetch must commit nothing.
func (m *cluster) fetchFromTwin() {
	twin := raft.ReplicaKey{ID: m.nodes[m.rnd.IntN(len(m.nodes))].key.ID, Directory: [16]byte{0xff}}
	for _, n := range m.nodes {
		if n.core == nil || n.core.Role() != raft.Leader {
			continue
		}
		end, epoch := n.disk.End()
		body := raft.Fetch{Epoch: n.core.Epoch(), Replica: twin, Offset: end, LastEpoch: epoch}
		n.nextID++
		n.pending[n.nextID] = envelope{body: body}
		n.step(raft.Request{ID: n.nextID, Body: body}, nil)
	}
}

func (m *cluster) lost(e envelope) {
	if n := m.nodes[e.from-1]; n.core != nil && n.boot == e.boot && e.seq != snapshotSeq {
		if m.nodes[e.to-1].core == nil {
			n.step(raft.ConnectionRefused{Seq: e.seq}, nil)
		} else if m.rnd.IntN(4) == 0 { // the link falls silent within the response, so only a timeout ends the request
			n.step(raft.ResponseArriving{Seq: e.seq}, nil)
		} else {
			n.step(raft.NoResponse{Seq: e.seq}, nil)
		}
	}
}

// checkDescription checks that only a leader answers DescribeQuorum, with its voters and a committed high watermark.
func (n *node) checkDescription() {
	q, ok := n.core.Describe(n.m.now)
	if ok != (n.core.Role() == raft.Leader) || (ok && (n.m.oracle.leaders[q.Epoch] != q.LeaderID || q.HighWatermark > int64(len(n.m.oracle.committed)) ||
		!slices.EqualFunc(q.Voters, n.storedVoters(), func(s raft.ReplicaState, v raft.Voter) bool { return s.Key.ID == v.Key.ID }))) {
		n.m.t.Fatalf("node %d is %s, and describes %+v", n.key.ID, n.core.Role(), q)
	}
}

// tick steps the nodes whose deadline has passed.
func (m *cluster) tick() {
	for _, n := range m.nodes {
		if n.core != nil && n.core.NextDeadline() <= m.now {
			n.step(raft.Tick{}, nil)
		}
		if n.core != nil && n.install != nil && (m.calm || m.rnd.IntN(5) == 0) {
			in := n.install
			fetch := raft.FetchSnapshot{Epoch: in.Epoch, Replica: n.key, Snapshot: in.ID, Position: 0}
			m.net = append(m.net, envelope{from: n.key.ID, to: in.To.ID, boot: n.boot, seq: snapshotSeq, body: fetch})
		}
	}
}

// work randomly appends a record to n's log and randomly syncs the log. It does nothing unless n is the
// leader.
func (m *cluster) work(n *node) {
	if n.core == nil || n.core.Role() != raft.Leader {
		return
	}
	if m.rnd.IntN(2) == 0 {
		n.append(n.core.Epoch(), nil)
	}
	if m.rnd.IntN(3) > 0 || m.calm {
		n.disk.synced = len(n.disk.entries)
		n.step(raft.Synced{End: n.disk.end()}, nil)
	}
}

// snapshot takes a snapshot at the node's high watermark, and removes the log below it.
func (m *cluster) snapshot(n *node) {
	d := &n.disk
	if n.core == nil || n.core.HighWatermark() <= d.start {
		return
	}
	end := n.core.HighWatermark()
	s := &snapshot{id: raft.SnapshotID{EndOffset: end, Epoch: d.entries[end-1-d.start].epoch}}
	if n.core.KRaftVersionAt(end) > 0 {
		s.voters = &raft.VoterSet{Offset: end - 1, Voters: n.core.VotersAt(end)}
	}
	if d.synced < int(end-d.start) {
		return // the log is not synced up to the high watermark, as happens if a majority syncs before the leader
	}
	d.snap = s
	gone := end - d.start
	d.entries = slices.Clone(d.entries[gone:])
	d.start = end
	d.synced -= int(gone)
	m.t.Reach("snapshot")
}

// admin requests a voter change, which is usually valid and sent to the leader.
func (m *cluster) admin() {
	leader := m.nodes[m.rnd.IntN(len(m.nodes))]
	for _, n := range m.nodes {
		if n.core != nil && n.core.Role() == raft.Leader && m.rnd.IntN(4) > 0 {
			leader = n
		}
	}
	who := m.nodes[m.rnd.IntN(len(m.nodes))]
	if leader.core == nil {
		return
	}
	body := raft.Message(raft.AddVoter{Voter: raft.Voter{Key: who.key, Endpoints: who.voter().Endpoints}, Timeout: time.Second})
	if isIn(leader.storedVoters(), who.key) != (m.rnd.IntN(5) == 0) {
		body = raft.RemoveVoter{Voter: who.key, Timeout: time.Second}
	}
	if m.level == 0 && m.rnd.IntN(3) == 0 {
		body = raft.RaiseVersion{Epoch: leader.core.Epoch(), Version: 1, ValidateOnly: m.rnd.IntN(5) == 0}
	}
	epoch := leader.core.Epoch()
	v := who.voter()
	invalid := m.t.Spoil(6, // KIP-853 and KIP-630 refuse these in every state
		func() { body = raft.AddVoter{Voter: raft.Voter{Key: who.key}} },
		func() { body = raft.UpdateVoter{Epoch: epoch, Voter: raft.Voter{Key: who.key, MaxKRaftVersion: 1}} },
		func() { v.Key.ID = 99; body = raft.UpdateVoter{Epoch: epoch, Voter: v} },
		func() { body = raft.RaiseVersion{Epoch: epoch, Version: []int16{-1, 2}[m.rnd.IntN(2)]} },
		func() { body = raft.FetchSnapshot{Epoch: epoch, Replica: who.key, Position: -1} })
	leader.nextID++
	leader.pending[leader.nextID] = envelope{body: body, invalid: invalid}
	leader.step(raft.Request{ID: leader.nextID, Body: body}, nil)
}

// heal ends the faults and runs the cluster until it has recovered: one leader commits records, and every
// other node has the leader's log and high watermark.
func (m *cluster) heal() {
	m.calm = true
	clear(m.disconnected)
	for _, n := range m.nodes {
		n.crash() // crash every node, so that those that were asked to shut down start afresh too
		n.start()
	}
	until := m.now.Add(120 * time.Second)
	for i := 0; m.now < until; i++ {
		for range min(len(m.net), 200) {
			m.deliver(0)
		}
		next := clock.Never
		for _, n := range m.nodes {
			next = min(next, n.core.NextDeadline())
		}
		if next < m.now.Add(-time.Second) {
			m.t.Fatalf("a deadline does not move: %v at %v", next, m.now)
		}
		m.now = max(m.now.Add(time.Millisecond), min(next, m.now.Add(50*time.Millisecond)))
		m.tick()
		if i%20 == 0 {
			for _, n := range m.nodes {
				m.work(n)
			}
		}
		if i > 200 && m.converged() {
			return
		}
	}
	var state []string
	for _, n := range m.nodes {
		state = append(state, fmt.Sprintf("%d: %s epoch %d leader %d log %d..%d hw %d voters %v", n.key.ID, n.core.Role(), n.core.Epoch(), n.core.LeaderID(),
			n.disk.start, n.disk.end(), n.core.HighWatermark(), ids(n.core.Voters())))
	}
	m.t.Fatalf("no progress after healing:\n%s", strings.Join(state, "\n"))
}

func (m *cluster) converged() bool {
	var leader *node
	for _, n := range m.nodes {
		if n.core.Role() == raft.Leader {
			leader = n
		}
	}
	if leader == nil || leader.core.HighWatermark() != leader.disk.end() {
		return false
	}
	for _, n := range m.nodes {
		if n == leader {
			continue
		}
		follows := n.core.LeaderID() == leader.key.ID && n.core.HighWatermark() == leader.disk.end() && n.core.HasLeadersHighWatermark()
		if !follows || n.disk.end() != leader.disk.end() {
			return false
		}
	}
	// The cluster counts as recovered only if a dry run of raising kraft.version succeeds. In a static quorum,
	// that requires the leader to have heard from every voter.
	raise := raft.RaiseVersion{Epoch: leader.disk.state.Epoch, Version: 1, ValidateOnly: true}
	out := leader.core.Step(raft.Request{Body: raise}, m.now, m.rnd)
	leader.pending[0] = envelope{body: raise}
	leader.apply(out, nil)
	return slices.ContainsFunc(out.Answers, func(a raft.Answer) bool { return a.ID == 0 && a.Reply.Code == 0 })
}
