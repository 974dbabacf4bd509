package controllermodel

import (
	"fmt"
	"slices"

	"seedlog/clock"
	"seedlog/node/controller/logreport"
	"seedlog/node/meta"
)

// oracle tracks the state that the controller cannot see: each replica's log end offset and the true high
// watermark. It checks the controller's decisions against them: every electable replica must have all
// committed records.
type oracle struct {
	*world
	nodes map[int32]*node
	logs  map[partitionKey]*trueLog
	// joined is the broker epoch with which each ISR member joined.
	joined map[memberKey]int64
	// proposed means that the current command is an AlterPartition. The leader learns its result from the
	// response, before the metadata shows it.
	proposed bool
	// forced means that the current command is an operator's unclean election.
	forced bool
	// reports is true if the brokers' heartbeats report their log end offsets for leaderless partitions; see
	// package logreport. If it is false, the brokers behave like Kafka's, which send no such reports.
	reports bool
	// voluntary is the partition whose reassignment the current command replaces or cancels. judgeReassignment
	// skips it, because that reassignment may end without having completed.
	voluntary partitionKey
	before    *meta.Image
}

type partitionKey struct {
	topic meta.UUID
	id    int32
}

func (k partitionKey) String() string { return fmt.Sprintf("%x-%d", k.topic[:4], k.id) }

type memberKey struct {
	partitionKey
	broker int32
}

// node is the simulated state of one broker's process and disks.
type node struct {
	incarnation byte
	running     bool
	lossy       bool // may have lost records in its last crash, and has not registered since
	dirs        []meta.UUID
	broken      []meta.UUID
	// knows is the metadata that the broker has read. Only its settings are used.
	knows *meta.Image
	// heardAt is the time of the broker's last heartbeat.
	heardAt clock.Instant
	// refusedEpoch is the last broker epoch in which the controller has found the broker's port closed.
	refusedEpoch int64
	// waitsUntil is when the broker stops waiting for last leaders, after a clean restart or a time out of touch.
	waitsUntil clock.Instant
	// established is set if the broker has told the current controller that it does not wait.
	established bool
	// watched is set if the current controller has had a heartbeat of the unfenced process, or has found its port closed.
	// A request to shut down clears it.
	watched bool
}

// trueLog is the actual state of a partition's replicas.
type trueLog struct {
	hw   int
	leo  map[int32]int
	seen map[int32]int // the followers' log end offsets as the leader knows them
}

func (g *oracle) truth(k partitionKey) *trueLog {
	l := g.logs[k]
	if l == nil {
		l = &trueLog{leo: map[int32]int{}, seen: map[int32]int{}}
		g.logs[k] = l
	}
	return l
}

// serves reports whether the broker's replica can be written and read.
func (g *oracle) serves(p *meta.Partition, b int32) bool {
	n := g.nodes[b]
	if n == nil || !n.running || n.lossy {
		return false
	}
	dir, _ := p.Dir(b)
	return dir != meta.DirLost && !slices.Contains(n.broken, dir)
}

// produce appends n records to the leader's log. It then advances the high watermark as far as the follower
// offsets known to the leader allow.
func (g *oracle) produce(k partitionKey, p *meta.Partition, n int) {
	if p.Leader < 0 || !g.serves(p, p.Leader) {
		return
	}
	l := g.truth(k)
	l.leo[p.Leader] += n
	l.seen[p.Leader] = l.leo[p.Leader]
	g.advance(k, p)
}

// fetch makes a follower's log equal to the leader's, truncating it if necessary.
func (g *oracle) fetch(k partitionKey, p *meta.Partition, b int32) {
	if p.Leader < 0 || b == p.Leader || !g.serves(p, p.Leader) || !g.serves(p, b) {
		return
	}
	l := g.truth(k)
	l.leo[b] = l.leo[p.Leader]
	l.seen[b] = l.leo[b]
	g.advance(k, p)
}

func (g *oracle) advance(k partitionKey, p *meta.Partition) {
	l := g.truth(k)
	t := g.image.TopicByID(k.topic)
	if len(p.ISR) < min(g.minISRKnownTo(p.Leader, t.Name), len(p.Replicas)) {
		return
	}
	low := l.seen[p.ISR[0]]
	for _, b := range p.ISR {
		low = min(low, l.seen[b])
	}
	l.hw = max(l.hw, low)
}

// minISRKnownTo returns min.insync.replicas from the leader's metadata, which may lag.
func (g *oracle) minISRKnownTo(leader int32, topic string) int {
	return view{g.nodes[leader].knows, g.staticMinISR}.minISR(topic)
}

// lose truncates broker b's replicas in the directories for which match returns true. The keep function maps a
// replica's log end offset to the new one.
func (g *oracle) lose(b int32, keep func(leo int) int, match func(dir meta.UUID) bool) {
	for t := range g.image.Topics() {
		for id, p := range t.Partitions {
			dir, _ := p.Dir(b)
			if slices.Contains(p.Replicas, b) && match(dir) {
				l := g.truth(partitionKey{t.ID, int32(id)})
				l.leo[b] = min(l.leo[b], keep(l.leo[b]))
			}
		}
	}
}

// judge checks the effect of the last batch of records on each partition.
func (g *oracle) judge(records []meta.Record) {
	changes := make(map[partitionKey][]*meta.PartitionChangeRecord)
	for _, r := range records {
		if c, ok := r.Body.(*meta.PartitionChangeRecord); ok {
			k := partitionKey{c.TopicID, c.PartitionID}
			changes[k] = append(changes[k], c)
		}
	}
	for t := range g.image.Topics() {
		for id, p := range t.Partitions {
			k := partitionKey{t.ID, int32(id)}
			old := g.before.Partition(t.ID, int32(id))
			if byLog := old == nil || old.Leader != p.Leader || (old != p && !g.proposed); byLog && p.Leader >= 0 {
				g.nodes[p.Leader].knows = g.image // the leader can learn of this change only from the metadata log, so assume it has read the log up to here
			}
			if old == nil || old.PartitionEpoch != p.PartitionEpoch {
				g.t.Logf("  %v: leader %d, replicas %v, ISR %v, ELR %v, last known ELR %v", k, p.Leader, p.Replicas, p.ISR, p.ELR, p.LastKnownELR)
			}
			if old != nil {
				g.judgeEpochs(k, old, p, changes[k])
				g.judgeReassignment(k, t.Name, old, p)
				g.judgeDirectories(k, old, p, changes[k])
				g.follow(k, old, p)
			}
			g.judgeMembers(k, p)
			g.judgeLeader(k, p)
		}
	}
	for b := range g.image.Brokers() {
		if old := g.before.Broker(b.ID); old != nil && b.Epoch < old.Epoch {
			g.t.Fatalf("broker %d: epoch %d after %d", b.ID, b.Epoch, old.Epoch)
		}
	}
	g.before = g.image
}

// judgeEpochs checks that the partition epoch rises by one per change, and that the leader epoch rises exactly
// when the leader changes or a replica is removed. Neither may decrease (I10 in docs/internals/invariants.md).
func (g *oracle) judgeEpochs(k partitionKey, old, now *meta.Partition, changes []*meta.PartitionChangeRecord) {
	if int(now.PartitionEpoch) != int(old.PartitionEpoch)+len(changes) {
		g.t.Fatalf("%v: partition epoch %d after %d and %d changes", k, now.PartitionEpoch, old.PartitionEpoch, len(changes))
	}
	bump := old.Leader != now.Leader || len(without(old.Replicas, now.Replicas...)) > 0
	rose := now.LeaderEpoch - old.LeaderEpoch
	if rose < 0 || bump != (rose > 0) || (len(changes) == 1 && rose > 1) {
		g.t.Fatalf("%v: leader epoch %d after %d, with leader %d after %d and replicas %v after %v",
			k, now.LeaderEpoch, old.LeaderEpoch, now.Leader, old.Leader, now.Replicas, old.Replicas)
	}
}

// judgeReassignment checks that a reassignment completes only once enough of its target replicas, including
// all added ones, are in sync (I33 in docs/internals/invariants.md).
func (g *oracle) judgeReassignment(k partitionKey, topic string, old, now *meta.Partition) {
	if k == g.voluntary || !reassigning(old) {
		return
	}
	if reassigning(now) {
		if !slices.Equal(old.Replicas, now.Replicas) {
			g.t.Fatalf("%v: replicas %v after %v without being asked", k, now.Replicas, old.Replicas)
		}
		return
	}
	fail := func(why string) {
		g.t.Fatalf("%v: reassignment of %v (adding %v, removing %v) ended with ISR %v after %v: %s",
			k, old.Replicas, old.AddingReplicas, old.RemovingReplicas, now.ISR, old.ISR, why)
	}
	// The end of a move from two replicas to more also removes the topic's override of 1, which was in force until then.
	minISR := min(g.minISR(topic), view{g.before, g.staticMinISR}.minISR(topic))
	switch {
	case !slices.Equal(now.Replicas, target(old)):
		fail(fmt.Sprintf("with replicas %v", now.Replicas))
	case !containsAll(now.ISR, old.AddingReplicas):
		fail("an added replica is not in sync")
	case len(old.RemovingReplicas) > len(old.AddingReplicas) && !containsAll(now.ISR, target(old)):
		fail("there are fewer copies")
	case len(now.ISR) < min(minISR, len(now.Replicas)) && len(within(slices.Concat(old.ISR, old.ELR), old.RemovingReplicas)) > 0:
		fail("below min.insync.replicas")
	}
}

// judgeDirectories checks the placeholder of a replica whose broker has not reported a directory. It changes exactly
// when the replica leaves the ISR, because an election does not wait for an unassigned replica outside the ISR.
func (g *oracle) judgeDirectories(k partitionKey, old, now *meta.Partition, changes []*meta.PartitionChangeRecord) {
	if len(now.ISR)+len(now.ELR)+len(now.LastKnownELR) == 0 {
		return // without any history, the election waits for every replica
	}
	for _, b := range within(old.Replicas, now.Replicas) {
		was, _ := old.Dir(b)
		is, _ := now.Dir(b)
		removes := func(c *meta.PartitionChangeRecord) bool { return c.ISR != nil && !slices.Contains(c.ISR, b) }
		left := slices.Contains(old.ISR, b) && slices.ContainsFunc(changes, removes) // a later change may have elected it
		if was == meta.DirUnassigned && meta.ReservedUUID(is) && left == (is == was) {
			g.t.Fatalf("%v: %d has the wrong placeholder for its directory: %+v after %+v", k, b, *now, *old)
		}
	}
}

// follow updates the simulated logs after a partition change. A removed replica loses its log, and a new
// leader does not know its followers' offsets. An election that may lose records lowers the high watermark.
func (g *oracle) follow(k partitionKey, old, now *meta.Partition) {
	l := g.truth(k)
	for _, b := range without(old.Replicas, now.Replicas...) {
		delete(l.leo, b)
		delete(l.seen, b)
	}
	if now.LeaderEpoch == old.LeaderEpoch || now.Leader < 0 {
		return
	}
	if now.Leader != old.Leader {
		g.judgeElection(k, old, now)
		g.judgeRecovery(k, old, now)
		g.judgeColdStart(k, old, now)
		if now.LeaderRecoveryState == 1 || !g.elrEnabled() {
			l.hw = min(l.hw, l.leo[now.Leader]) // losing committed records is permitted if the election is marked as unclean, or if ELR is disabled
		}
		l.seen = map[int32]int{now.Leader: l.leo[now.Leader]}
	}
}

// judgeElection checks that no replica outside the ISR, ELR and LastKnownELR is elected while an ISR or ELR
// member remains, unless the topic or an operator allows an unclean election.
func (g *oracle) judgeElection(k partitionKey, old, now *meta.Partition) {
	eligible := within(slices.Concat(old.ISR, old.ELR), now.Replicas)
	topic := g.image.TopicByID(k.topic).Name
	known := slices.Contains(eligible, now.Leader) || slices.Contains(old.LastKnownELR, now.Leader)
	// Do not count a broker that has just registered again. It may have reported an unclean shutdown, which
	// removes it from the ISR and ELR.
	eligible = slices.DeleteFunc(eligible, func(b int32) bool {
		was := g.before.Broker(b)
		is := g.image.Broker(b)
		return was == nil || is == nil || was.Epoch != is.Epoch || !g.dirOnline(old, b)
	})
	if len(eligible) > 0 && !doubted(old) && !known && !g.proposed && !g.forced && !g.uncleanElection(topic) {
		g.t.Fatalf("%v: %d is elected uncleanly from %+v", k, now.Leader, *old)
	}
}

// mayWait reports whether broker b, a member of the ELR, may still be waiting for the partition's last leader.
func (g *oracle) mayWait(k partitionKey, p *meta.Partition, b int32) bool {
	if len(p.ISR) > 0 || len(p.LastKnownELR) == 0 || g.uncleanElection(g.image.TopicByID(k.topic).Name) {
		return false
	}
	return b != p.LastKnownELR[0] && !g.nodes[b].established
}

// judgeColdStart checks that a broker which has just restarted does not replace a last leader that has stopped cleanly,
// or one that has returned from a crash with a longer log.
func (g *oracle) judgeColdStart(k partitionKey, old, now *meta.Partition) {
	if g.forced || !g.mayWait(k, old, now.Leader) {
		return
	}
	last := old.LastKnownELR[0]
	unchanged := g.before.Broker(last) == g.image.Broker(last) && slices.Equal(old.Directories, now.Directories)
	stoppedCleanly := slices.Contains(old.ELR, last) && !g.nodes[last].watched
	// The controller cannot know that the elected broker has crashed since its report. The logs are compared again when it registers.
	longer := g.truth(k).leo[last] > g.truth(k).leo[now.Leader] && !g.nodes[now.Leader].lossy
	returned := g.active(last) && g.serves(old, last) && longer && slices.Contains(old.ELR, now.Leader) && !slices.Contains(old.ELR, last)
	if unchanged && slices.Contains(now.Replicas, last) && g.dirOnline(old, last) && (stoppedCleanly || returned) {
		g.t.Fatalf("%v: %d does not wait for the last leader: %+v", k, now.Leader, *old)
	}
}

// doubted reports whether p's last ISR member has stopped uncleanly while ELR was disabled.
func doubted(p *meta.Partition) bool {
	return p.Leader < 0 && p.LeaderRecoveryState == 1 && len(p.ISR) == 1 && len(p.Replicas) > 1
}

// judgeRecovery checks an election without an eligible replica. No member of LastKnownELR may have a longer
// log than the new leader, unless an unclean election was allowed. Without ELR, that holds for all replicas if
// min.insync.replicas promises a second copy.
func (g *oracle) judgeRecovery(k partitionKey, old, now *meta.Partition) {
	rivals := old.LastKnownELR
	recovered := (len(old.ISR)+len(old.ELR) == 0 || doubted(old)) && !g.nodes[now.Leader].lossy
	if doubted(old) && min(g.minISR(g.image.TopicByID(k.topic).Name), len(old.Replicas)-len(old.AddingReplicas)) > 1 {
		rivals = old.Replicas
	}
	if !recovered || !g.reports || g.forced || g.uncleanElection(g.image.TopicByID(k.topic).Name) {
		return
	}
	for _, b := range within(rivals, now.Replicas) {
		if l := g.truth(k); l.leo[b] > l.leo[now.Leader] {
			g.t.Fatalf("%v: %d is elected with %d records, and %d has %d: %+v", k, now.Leader, l.leo[now.Leader], b, l.leo[b], *old)
		}
	}
}

// logReports returns what broker b's heartbeat reports about its logs of leaderless partitions.
func (g *oracle) logReports(b int32) (reports []logreport.Report) {
	for t := range g.image.Topics() {
		for id, p := range t.Partitions {
			if p.Leader < 0 && slices.Contains(p.Replicas, b) && g.serves(p, b) {
				reports = append(reports, logreport.Report{
					Topic: t.ID, Partition: int32(id), LeaderEpoch: p.LeaderEpoch,
					LogEnd: int64(g.truth(partitionKey{t.ID, int32(id)}).leo[b]), Replaced: !g.dirOnline(p, b),
				})
			}
		}
	}
	return reports
}

// judgeMembers checks that every ISR and ELR member has all committed records (I3 in docs/internals/invariants.md), and
// that no broker stays in an ISR across a restart.
func (g *oracle) judgeMembers(k partitionKey, p *meta.Partition) {
	l := g.truth(k)
	elr := g.elrEnabled()
	for _, b := range slices.Concat(p.ISR, p.ELR) {
		n := g.nodes[b]
		if !elr || n.lossy || p.LeaderRecoveryState == 1 {
			continue
		}
		if l.leo[b] < l.hw {
			g.t.Fatalf("%v: %d may lead and has %d of %d records: %+v", k, b, l.leo[b], l.hw, *p)
		}
	}
	for b := int32(1); b <= brokers; b++ {
		m := memberKey{k, b}
		if !slices.Contains(p.ISR, b) {
			delete(g.joined, m)
			continue
		}
		epoch := int64(-1) // -1 stands for an unregistered broker, which stays in the ISR if it is the last member
		if x := g.image.Broker(b); x != nil {
			epoch = x.Epoch
		}
		if was, in := g.joined[m]; in && was != epoch && (elr || len(p.ISR) > 1) {
			g.t.Fatalf("%v: %d stays in the ISR %v with epoch %d after %d", k, b, p.ISR, epoch, was)
		}
		g.joined[m] = epoch
	}
}

// judgeLeader checks that a partition is leaderless only if no replica can be elected.
func (g *oracle) judgeLeader(k partitionKey, p *meta.Partition) {
	if p.Leader >= 0 {
		return
	}
	if doubted(p) {
		return
	}
	candidates := p.ISR
	if len(candidates) == 0 {
		candidates = p.ELR
	}
	if len(candidates) == 0 && len(p.Replicas) == 1 {
		candidates = p.LastKnownELR
	}
	for _, b := range candidates {
		if g.active(b) && g.dirOnline(p, b) && !g.mayWait(k, p, b) {
			g.t.Fatalf("%d could lead and does not: %+v", b, *p)
		}
	}
}
