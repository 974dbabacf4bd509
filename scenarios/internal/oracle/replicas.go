package oracle

import (
	"fmt"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/disklog"
)

// Acknowledged takes the end of a record that a script was told is committed.
func (g *Monitor) Acknowledged(name string, below int64) {
	g.Replicas.Told(name, below)
	g.Refresh()
	g.synced(name, below)
	g.hand()
}

// synced is I4 for topics that acknowledge only what is synced: what was told to be committed
// is durable on every member of the ISR.
func (g *Monitor) synced(name string, below int64) {
	p := g.Quorum.State.Named(name)
	if p == nil {
		return
	}
	if v, ok := g.Quorum.State.Config(p.Topic, "flush.messages"); ok && v != "1" || !ok && !g.r.Rec.OffsetsSynced {
		return
	}
	g.Replicas.Synced(p, below, g.Quorum.Unsettled(), func(node int32) bool {
		s := g.r.nodes[node-1]
		return durableBelow(s, name, below) ||
			(s.Offline || s.Gone) && g.r.Excuse(checker.SyncedReplicas, checker.OfflineReplica) ||
			s.Spoiled("/"+name) && g.r.Excuse(checker.SyncedReplicas, checker.DroppedWrites)
	})
}

// durableBelow reports whether a power loss would leave a replica the batch right below an offset. One
// that takes its copy's place is in two directories for a moment: in one of them is enough.
// It reads the disk, because the replica may have moved since the last look.
func durableBelow(s *Node, name string, below int64) bool {
	there := false
	for _, dir := range s.Recovery.LogDirs {
		path := dir + "/" + name
		if _, ok := s.Recovery.TopicID(path); !ok {
			continue
		}
		if there = true; keeps(s, path, below) {
			return true
		}
	}
	return !there
}

// keeps is durableBelow for one folder.
func keeps(s *Node, path string, below int64) bool {
	if below <= s.r.archives[Base(path)].End() {
		return true // the file may be in the middle of a swap, which was checked to be durable
	}
	for _, f := range slices.Backward(disklog.SegmentFiles(s.Disk, path)) {
		if f.Base >= below {
			continue
		}
		batches := s.Segments.Durable(strings.TrimSuffix(f.Path, ".swap"))
		return len(batches) > 0 && batches[len(batches)-1].Last >= below-1
	}
	return true // it begins above
}

// processLog is one process about one log. The topic's id is left out where an event does not tell it.
type processLog struct {
	node  int32
	boots int
	name  string
	id    [16]byte
}

// reportedMark is the largest high watermark that a process has told of a log, and when it had.
type reportedMark struct {
	at            history.Stamp
	highWatermark int64
}

// polled is I6 for each replica by itself: the high watermark that a process tells consumers of
// a log goes on, also over changes of its leader, until a loss of the log is lawful. A follower
// whose own went back would let a consumer see less than before.
func (g *Monitor) polled(p history.Poll) {
	for _, s := range g.r.nodes {
		if s.Addr() != p.Node {
			continue
		}
		name := g.r.Rec.Name(p.Partition)
		if p.Invoke < max(s.born, s.deletedAt[name]) {
			return // the response may be of an earlier process or replica
		}
		told := client.Told{Log: p.Partition, Below: p.HighWatermark, By: p.Node}
		if c, ok := g.cuts[p.Partition]; ok && (p.Invoke < c.at || p.LeaderEpoch < c.epoch || g.stranded(name, c, told)) {
			return
		}
		g.heardOf(processLog{s.ID, s.Boots, name, g.r.Rec.TopicID(p.Partition)}, p.HighWatermark, p.Invoke, p.Return)
		return
	}
}

// heardOf takes a high watermark that a process told, in an answer to a question.
func (g *Monitor) heardOf(v processLog, highWatermark int64, asked, answered history.Stamp) {
	list := g.heard[v]
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].at >= asked {
			continue
		}
		if highWatermark < list[i].highWatermark {
			g.verdict.Failf(checker.HighWatermarkMonotonic, v.name, "node %d returns the high watermark %d, but had returned %d before this request was sent", v.node, highWatermark, list[i].highWatermark)
			g.hand()
		}
		break
	}
	if n := len(list); n == 0 || list[n-1].highWatermark < highWatermark {
		g.heard[v] = append(list, reportedMark{answered, highWatermark})
	}
}

// forgets drops what processes said of a log that has lost something.
func (g *Monitor) forgets(name string) {
	for v := range g.heard { //order: each by itself
		if v.name == name {
			delete(g.heard, v)
		}
	}
}

// copied is where a follower's log ended when it began to follow in an epoch.
type copied struct {
	epoch int32
	end   int64
}

// follows notes where a follower begins. What ends below what its process said of it is a new
// log of that name.
func (g *Monitor) follows(s *Node, e replica.FollowerBegan) {
	name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
	g.copies[processLog{node: s.ID, boots: s.Boots, name: name}] = copied{e.LeaderEpoch, e.Offset}
	for v, list := range g.heard { //order: each by itself
		if v.node == s.ID && v.name == name && e.Offset < list[len(list)-1].highWatermark {
			delete(g.heard, v)
		}
	}
}

// diverged is I1 for what a follower copies: what it appended in an epoch is from the log of
// that epoch's leader, which does not part from itself. What is cut is older than the epoch.
func (g *Monitor) diverged(s *Node, e replica.LogDiverged) {
	name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
	v := processLog{node: s.ID, boots: s.Boots, name: name}
	c, ok := g.copies[v]
	if ok && c.epoch == e.LeaderEpoch && e.From > c.end {
		g.verdict.Failf(checker.ReplicasMatch, name, "node %d began to follow in epoch %d at log end offset %d, and now truncates offsets %d to %d: it has since appended records that its leader lacks",
			s.ID, e.LeaderEpoch, c.end, e.To, e.From)
		g.hand()
	}
	g.copies[v] = copied{e.LeaderEpoch, e.To}
}

// ReportedHighWatermark checks I6 for a high watermark of partition 0 that the node has just
// returned to a request sent at asked.
func (s *Node) ReportedHighWatermark(topic *client.Topic, highWatermark int64, asked history.Stamp) {
	if g := s.r.Monitor; g != nil {
		g.heardOf(processLog{s.ID, s.Boots, topic.Name + "-0", topic.ID}, highWatermark, asked, s.r.Rec.Stamp())
	}
}

// stray is I32 at once: what a broker puts aside is no replica that it has had since before it
// started (KAFKA-13127), whatever it has read of the metadata by then. That it is to have a replica
// again it may not know yet: the leader of the quorum hears late that a majority has what it wrote,
// and who starts goes by what the leader knows. Nobody counts on such a copy before it has fetched.
func (g *Monitor) stray(s *Node, e event.LogStray) {
	g.Refresh()
	p := g.Quorum.State.Named(e.Log)
	if p == nil || meta.UUIDString(p.ID) != e.TopicID || !slices.Contains(p.Replicas, s.ID) || p.Placed >= s.bootedAt {
		return
	}
	if slices.Contains(p.Adding, s.ID) && !p.Member(s.ID) {
		return
	}
	g.verdict.Failf(checker.FilesMatchTopicID, s.Where(e.Log), "is marked as stray, but has been assigned to this broker since metadata offset %d (the broker started at metadata offset %d)", p.Placed, s.bootedAt)
	g.hand()
}
