package raftmodel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/raft"
	"seedlog/sim/model"
)

type node struct {
	m     *cluster
	key   raft.ReplicaKey
	disk  store
	core  *raft.Core // nil while the node is down
	rules raft.Assertions
	boot  int
	queue []raft.Event
	// pending holds the requests that await a response, with their senders.
	pending map[uint64]envelope
	nextID  uint64
	install *raft.Install
	// fetched has the replicas that have fetched from this node, with each epoch in which they did.
	fetched map[voteKey]bool
	opening opening
}

type envelope struct {
	from, to int32
	boot     int // the requester's node.boot when it sent the request; a restart changes that number
	seq      uint64
	body     raft.Message // set in a request
	reply    *raft.Reply  // set in a response
	records  []entry
	snap     *snapshot
	invalid  bool // the request must be refused
}

type cluster struct {
	rnd          *rand.Rand
	now          clock.Instant
	nodes        []*node
	initial      []raft.Voter
	level        int16
	net          []envelope
	disconnected map[[2]int32]bool
	calm         bool // if set, no faults are injected
	busy         bool // if set, the voters change more often and no snapshots are taken
	nextRec      int
	oracle       oracle
	t            *model.T
}

type voteKey struct {
	node  raft.ReplicaKey
	epoch int32
}

type oracle struct {
	committed   []entry
	committedIn []int32 // for each entry, the epoch of the leader that committed it
	leaders     map[int32]int32
	votes       map[voteKey]raft.ReplicaKey
}

// binds reports whether an offset was committed in the given epoch or before. Raft promises nothing to the nodes that are
// still in an earlier epoch: they were not part of the commit, and their leader may lack the entry.
func (g *oracle) binds(offset int64, epoch int32) bool {
	return offset < int64(len(g.committed)) && g.committedIn[offset] <= epoch
}

func newCluster(t *model.T) *cluster {
	m := &cluster{rnd: t.Rand, disconnected: map[[2]int32]bool{}, t: t}
	m.oracle = oracle{leaders: map[int32]int32{}, votes: map[voteKey]raft.ReplicaKey{}}
	voters := 1 + m.rnd.IntN(5)
	spares := m.rnd.IntN(3)
	m.level = int16(min(1, m.rnd.IntN(4)))
	m.busy = m.rnd.IntN(2) == 0
	for i := range voters + spares {
		n := &node{m: m, key: raft.ReplicaKey{ID: int32(i + 1), Directory: [16]byte{byte(i + 1)}}}
		n.disk.state = raft.NoElection()
		m.nodes = append(m.nodes, n)
		if i < voters {
			v := n.voter()
			if m.level == 0 {
				v = raft.Voter{Key: raft.ReplicaKey{ID: n.key.ID}, Endpoints: v.Endpoints}
			}
			m.initial = append(m.initial, v)
		}
	}
	for _, n := range m.nodes {
		n.start()
	}
	return m
}

func (n *node) voter() raft.Voter {
	return raft.Voter{Key: n.key, Endpoints: []raft.Endpoint{{Name: "C", Host: fmt.Sprint("n", n.key.ID), Port: 1}}, MaxKRaftVersion: 1}
}

func (m *cluster) trace(format string, args ...any) {
	m.t.Logf("%8.3f %s", time.Duration(m.now).Seconds(), fmt.Sprintf(format, args...))
}

func (n *node) start() {
	n.boot++
	n.queue = nil
	n.install = nil
	n.rules = raft.Assertions{}
	n.pending = map[uint64]envelope{}
	n.fetched = map[voteKey]bool{}
	d := &n.disk
	d.synced = len(d.entries) // the real node also syncs its log before it starts the raft.Core
	sets := []raft.VoterSet{}
	levels := []raft.Level{}
	level := int16(0)
	if n.m.level == 0 || int(n.key.ID) <= len(n.m.initial) {
		sets = append(sets, raft.VoterSet{Offset: -1, Voters: n.m.initial})
		level = n.m.level
	}
	if d.snap != nil && d.snap.voters != nil {
		sets = []raft.VoterSet{*d.snap.voters}
		levels = []raft.Level{{Offset: d.snap.voters.Offset, Version: 1}}
	}
	for i, e := range d.entries {
		if e.voters != nil && (d.snap == nil || d.start+int64(i) >= d.snap.id.EndOffset) {
			at := d.start + int64(i)
			sets = append(sets, raft.VoterSet{Offset: at, Voters: e.voters})
			levels = append(levels, raft.Level{Offset: at, Version: 1})
		}
	}
	cfg := raft.Config{
		Self: n.key, Endpoints: n.voter().Endpoints, MaxKRaftVersion: 1, CanVote: true,
		State: d.state, Log: d, Voters: sets, Levels: levels, KRaftVersion: level,
	}
	if d.snap != nil {
		cfg.HighWatermark = d.snap.id.EndOffset
	}
	core, err := raft.New(cfg)
	if err != nil {
		n.m.t.Fatalf("node %d: %v", n.key.ID, err)
	}
	n.core = core
	n.m.trace("node %d boots as %s in epoch %d, log %d..%d", n.key.ID, core.Role(), core.Epoch(), d.start, d.end())
	n.opening = newOpening(n.m)
	n.step(raft.Start{}, nil)
}

// checkVoters checks that the core's voters and their directories match the node's log. kraft.version must be
// 1 exactly if the log has a voter set.
func (n *node) checkVoters(after raft.Event) {
	named := n.storedVoters()
	level := int16(1)
	if !dynamic(named) {
		level = 0
	}
	if !slices.EqualFunc(n.core.Voters(), named, sameVoter) {
		n.m.t.Fatalf("node %d counts voters %v, and its log names %v, after %T", n.key.ID, keysOf(n.core.Voters()), keysOf(named), after)
	}
	if n.core.KRaftVersion() != level {
		n.m.t.Fatalf("node %d has kraft.version %d, and its log names the voters %v, after %T", n.key.ID, n.core.KRaftVersion(), keysOf(named), after)
	}
}

// storedVoters returns the voters from the node's log, or else its snapshot or its configuration.
func (n *node) storedVoters() []raft.Voter {
	d := &n.disk
	for i := len(d.entries) - 1; i >= 0; i-- {
		if d.entries[i].voters != nil {
			return d.entries[i].voters
		}
	}
	switch {
	case d.snap != nil && d.snap.voters != nil:
		return d.snap.voters.Voters
	case n.m.level == 0 || int(n.key.ID) <= len(n.m.initial):
		return n.m.initial
	}
	return nil
}

// crash stops the node, and discards a random tail of its unsynced log entries.
func (n *node) crash() {
	if n.core == nil {
		return
	}
	n.core = nil
	d := &n.disk
	keep := d.synced + n.m.rnd.IntN(len(d.entries)-d.synced+1)
	d.entries = d.entries[:keep]
	n.m.trace("node %d crashes, log end %d", n.key.ID, d.end())
	n.m.t.Reach("crash")
}

// step handles e and all events that result from it. If e is a fetch response with records, the second
// argument is the network message that carries them.
func (n *node) step(e raft.Event, records *envelope) {
	n.queue = append(n.queue, e)
	for len(n.queue) > 0 && n.core != nil {
		e := n.queue[0]
		n.queue = n.queue[1:]
		out := n.core.Step(e, n.m.now, n.m.rnd)
		if invariant, err := n.rules.After(n.core, e, &out, n.m.now); err != nil {
			n.m.t.Fatalf("node %d: %v (%s)", n.key.ID, err, invariant)
		}
		for _, note := range out.Notes {
			n.m.t.Reach(note.Kind.String())
			n.m.trace("node %d: %s %v epoch %d offset %d", n.key.ID, note.Kind, note.Replica, note.Epoch, note.Offset)
			n.opening.check(n, note)
			if note.Kind == raft.TruncationRefused {
				n.m.t.Fatalf("node %d would truncate to %d below its high watermark %d (I35)", n.key.ID, note.Offset, n.core.HighWatermark())
			}
		}
		voters := n.storedVoters()
		n.apply(out, records)
		n.checkJoiners(e, voters)
		if n.core != nil && len(n.queue) == 0 {
			n.checkVoters(e)
		}
		if n.core != nil && n.core.HighWatermark() > n.disk.end() {
			n.m.t.Fatalf("node %d: high watermark %d, log end %d after %T", n.key.ID, n.core.HighWatermark(), n.disk.end(), e)
		}
	}
}

// apply performs the effects that the raft.Core has returned. The node may crash between any two of them.
func (n *node) apply(out raft.Effects, records *envelope) {
	voters := n.storedVoters() // read now: the high watermark was computed with these voters, and the stages below may append new ones
	stages := []func(){
		func() { n.persist(out.Persist) },
		func() { n.resigned(out) },
		func() { n.updateLog(out, records) },
		func() { n.begin(out) },
		func() { n.committed(out.HighWatermark, voters) },
		func() { n.send(out) },
	}
	for _, stage := range stages {
		if !n.m.calm && n.m.rnd.IntN(3000) == 0 {
			n.crash()
		}
		if n.core == nil {
			return
		}
		stage()
	}
}

func (n *node) persist(s *raft.ElectionState) {
	if s == nil {
		return
	}
	if s.Epoch < n.disk.state.Epoch {
		n.m.t.Fatalf("node %d persists epoch %d after %d (I10)", n.key.ID, s.Epoch, n.disk.state.Epoch)
	}
	n.disk.state = *s
	if s.Voted.ID != raft.None {
		n.m.vote(n.key, s.Epoch, s.Voted)
	}
	if s.LeaderID == n.key.ID {
		n.m.vote(n.key, s.Epoch, n.key)
	}
}

// vote records a vote, and checks that a node votes for only one candidate in an epoch (I9 in
// docs/internals/invariants.md).
func (m *cluster) vote(node raft.ReplicaKey, epoch int32, candidate raft.ReplicaKey) {
	k := voteKey{node, epoch}
	if old, ok := m.oracle.votes[k]; ok && old != candidate {
		m.t.Fatalf("node %v votes for %v and %v in epoch %d (I9)", node, old, candidate, epoch)
	}
	m.oracle.votes[k] = candidate
}

func (n *node) resigned(out raft.Effects) {
	if out.Resigned {
		n.disk.synced = len(n.disk.entries)
	}
	if out.CancelInstall {
		n.install = nil
	}
	if out.Install != nil {
		n.install = out.Install
		n.m.t.Reach("install")
	}
}

// updateLog truncates the node's log or appends the fetched records, as the effects direct.
func (n *node) updateLog(out raft.Effects, records *envelope) {
	d := &n.disk
	if out.Truncate != nil {
		at := *out.Truncate
		for o := at; o < d.end(); o++ {
			if n.m.oracle.binds(o, n.core.Epoch()) && n.m.oracle.committed[o].id == d.entries[o-d.start].id {
				n.m.t.Fatalf("node %d truncates to %d, and what it has at %d is committed (I35)", n.key.ID, at, o)
			}
		}
		d.entries = d.entries[:at-d.start]
		d.synced = len(d.entries)
		n.queue = append(n.queue, raft.Synced{End: d.end()})
	}
	if out.Append && !n.m.calm && n.m.rnd.IntN(50) == 0 {
		n.queue = append(n.queue, raft.AppendFailed{})
	} else if out.Append {
		for _, e := range records.records {
			if e.voters != nil {
				n.namesVoters(d.end(), e.voters)
			}
			d.entries = append(d.entries, e)
		}
		if !n.m.calm && n.m.rnd.IntN(500) == 0 {
			n.crash()
			return
		}
		d.synced = len(d.entries)
		n.queue = append(n.queue, raft.Synced{End: d.end()})
	}
}

func (n *node) namesVoters(offset int64, voters []raft.Voter) {
	if !dynamic(n.storedVoters()) {
		n.queue = append(n.queue, raft.KRaftVersionChanged{Offset: offset, Version: 1})
	}
	n.queue = append(n.queue, raft.VotersChanged{Offset: offset, Voters: voters})
}

func (n *node) append(epoch int32, voters []raft.Voter) {
	n.m.nextRec++
	n.disk.entries = append(n.disk.entries, entry{epoch, n.m.nextRec, voters})
}

func (n *node) begin(out raft.Effects) {
	d := &n.disk
	if b := out.Begin; b != nil {
		if old, ok := n.m.oracle.leaders[b.Epoch]; ok {
			n.m.t.Fatalf("node %d begins epoch %d, and node %d did (I9)", n.key.ID, b.Epoch, old)
		}
		n.m.oracle.leaders[b.Epoch] = n.key.ID
		n.m.checkGranting(n, b)
		for o := d.start; n.m.oracle.binds(o, b.Epoch); o++ {
			if o >= d.end() || d.entries[o-d.start].id != n.m.oracle.committed[o].id {
				n.m.t.Fatalf("leader %d of epoch %d lacks the committed offset %d", n.key.ID, b.Epoch, o)
			}
		}
		// A node writes the LeaderChange record and the voter set in one batch, so nothing can end between them.
		var voters []raft.Voter
		if b.Change != nil {
			voters = b.Change.Voters
			n.namesVoters(d.end(), voters)
		}
		n.append(b.Epoch, voters)
	}
	if ch := out.Change; ch != nil {
		n.namesVoters(d.end(), ch.Voters)
		n.append(ch.Epoch, ch.Voters)
	}
	if out.Begin != nil || out.Change != nil {
		n.syncLater()
	}
}

// syncLater randomly either syncs the log now, or leaves it unsynced until a later step of the model.
func (n *node) syncLater() {
	if n.m.calm || n.m.rnd.IntN(3) > 0 {
		n.sync()
	}
}

func (n *node) sync() {
	n.disk.synced = len(n.disk.entries)
	n.queue = append(n.queue, raft.Synced{End: n.disk.end()})
}

// checkGranting checks that the votes that the new leader n counted form a majority, and that each of those
// voters really voted for n in this epoch.
func (m *cluster) checkGranting(n *node, b *raft.Begin) {
	voters := n.storedVoters()
	if len(b.Granting) <= len(voters)/2 {
		m.t.Fatalf("leader %d of epoch %d has %d votes of %d", n.key.ID, b.Epoch, len(b.Granting), len(voters))
	}
	for _, g := range b.Granting {
		for _, o := range m.nodes {
			if g.Matches(o.key) && m.oracle.votes[voteKey{o.key, b.Epoch}] != n.key {
				m.t.Fatalf("leader %d of epoch %d counts a vote of %v, which voted for %v (I9)", n.key.ID, b.Epoch, g, m.oracle.votes[voteKey{o.key, b.Epoch}])
			}
		}
	}
}

// committed checks a high watermark. The records below it must be the same on all nodes, and durable on a
// majority of the voters (I35 in docs/internals/invariants.md).
func (n *node) committed(hw int64, voters []raft.Voter) {
	if hw < 0 {
		return
	}
	d := &n.disk
	g := &n.m.oracle
	if hw > d.end() {
		n.m.t.Fatalf("node %d: high watermark %d beyond the log's end %d", n.key.ID, hw, d.end())
	}
	for o := d.start; o < min(hw, int64(len(g.committed))); o++ {
		if d.entries[o-d.start].id != g.committed[o].id {
			n.m.t.Fatalf("node %d: what it has at %d is not what is committed there", n.key.ID, o)
		}
	}
	if hw <= int64(len(g.committed)) {
		return
	}
	if g.leaders[d.entries[hw-1-d.start].epoch] != n.key.ID || d.entries[hw-1-d.start].epoch != d.entries[len(d.entries)-1].epoch {
		n.m.t.Fatalf("node %d is the first to commit %d, where it has no record of its own epoch", n.key.ID, hw)
	}
	have := 0
	for _, v := range voters {
		for _, o := range n.m.nodes {
			if v.Key.Matches(o.key) && o.disk.has(hw-1, d.entries[hw-1-d.start].id) {
				have++
			}
		}
	}
	if have <= len(voters)/2 {
		n.m.t.Fatalf("leader %d commits %d, and %d of %v have it durably (I35)", n.key.ID, hw, have, ids(voters))
	}
	for o := int64(len(g.committed)); o < hw; o++ {
		g.committed = append(g.committed, d.entries[o-d.start])
		g.committedIn = append(g.committedIn, d.entries[hw-1-d.start].epoch)
	}
	n.m.t.Reach("committed")
}

func (n *node) send(out raft.Effects) {
	for _, a := range out.Answers {
		n.answer(a)
	}
	sends := out.Sends
	if out.Fetch != nil {
		sends = append(slices.Clone(sends), *out.Fetch)
	}
	for _, s := range sends {
		to := s.To.ID
		if to == raft.None {
			to = int32(1 + n.m.rnd.IntN(len(n.m.nodes)))
		}
		n.m.post(envelope{from: n.key.ID, to: to, boot: n.boot, seq: s.Seq, body: s.Body})
	}
}

func (n *node) answer(a raft.Answer) {
	q, ok := n.pending[a.ID]
	if !ok {
		n.m.t.Fatalf("node %d: a second answer to request %d", n.key.ID, a.ID)
	}
	delete(n.pending, a.ID)
	back := envelope{from: n.key.ID, to: q.from, boot: q.boot, seq: q.seq, reply: &a.Reply}
	switch b := q.body.(type) {
	case raft.Fetch:
		if a.Reply.Code == 0 && a.Reply.Diverging == nil && a.Reply.Snapshot == nil {
			all := n.disk.entries[b.Offset-n.disk.start:]
			back.records = slices.Clone(all[:min(len(all), 1+n.m.rnd.IntN(4))])
		}
	case raft.FetchSnapshot:
		if s := n.disk.snap; a.Reply.Code == 0 && (s == nil || s.id != b.Snapshot) {
			back.reply.Code = 98 // SNAPSHOT_NOT_FOUND
		}
		back.snap = n.disk.snap
	}
	if q.invalid && a.Reply.Code == 0 {
		n.m.t.Fatalf("node %d accepts %T%+v", n.key.ID, q.body, q.body)
	}
	if q.from == 0 { // the request came from an administrator, not from a node
		n.m.t.Reach(fmt.Sprintf("%T=%d", q.body, a.Reply.Code))
		return
	}
	n.m.post(back)
}

func (m *cluster) post(e envelope) {
	m.net = append(m.net, e)
	if !m.calm && m.rnd.IntN(20) == 0 {
		m.net = append(m.net, e)
	}
}

func keysOf(voters []raft.Voter) (out []raft.ReplicaKey) {
	for _, v := range voters {
		out = append(out, v.Key)
	}
	return out
}

// ids returns the node IDs of the voters, for use in failure messages.
func ids(voters []raft.Voter) []int32 {
	var out []int32
	for _, v := range voters {
		out = append(out, v.Key.ID)
	}
	return out
}

// dynamic reports whether the voters have directory IDs, as they do under kraft.version 1.
func dynamic(voters []raft.Voter) bool {
	return len(voters) > 0 && voters[0].Key.Directory != [16]byte{}
}

func sameVoter(a, b raft.Voter) bool {
	return a.Key == b.Key && slices.Equal(a.Endpoints, b.Endpoints) && a.MinKRaftVersion == b.MinKRaftVersion && a.MaxKRaftVersion == b.MaxKRaftVersion
}

func isIn(voters []raft.Voter, k raft.ReplicaKey) bool {
	return slices.ContainsFunc(voters, func(v raft.Voter) bool { return v.Key.ID == k.ID })
}

// checkJoiners checks that a leader adds a node to the voters only if that node has fetched from the leader
// (KIP-853).
func (n *node) checkJoiners(e raft.Event, before []raft.Voter) {
	if n.core == nil || n.core.Role() != raft.Leader {
		return
	}
	if r, ok := e.(raft.Request); ok {
		if f, ok := r.Body.(raft.Fetch); ok {
			n.fetched[voteKey{f.Replica, f.Epoch}] = true
		}
	}
	for _, v := range n.storedVoters() {
		if v.Key != n.key && !isIn(before, v.Key) && !n.fetched[voteKey{v.Key, n.core.Epoch()}] {
			n.m.t.Fatalf("node %d adds voter %d, which has not fetched from it in this epoch (I35)", n.key.ID, v.Key.ID)
		}
	}
}
