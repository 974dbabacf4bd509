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
	"seedlog/scenarios/observers/disklog"
)

// Acknowledged records that a scripted scenario's write to the named partition was acknowledged as committed.
// The last argument is the offset after that write.
func (g *Monitor) Acknowledged(name string, below int64) {
	g.Replicas.Told(name, below)
	g.Refresh()
	g.checkSynced(name, below)
	g.flushVerdict()
}

// checkSynced checks that committed records are durable on every ISR member (invariant I4). It applies only to
// topics that sync before they acknowledge.
func (g *Monitor) checkSynced(name string, below int64) {
	p := g.Quorum.State.Named(name)
	if p == nil {
		return
	}
	if v, ok := g.Quorum.State.Config(p.Topic, "flush.messages"); (ok && v != "1") || (!ok && !g.r.Rec.OffsetsSynced) {
		return
	}
	g.Replicas.Synced(p, below, g.Quorum.Unsettled(), func(node int32) bool {
		s := g.r.nodes[node-1]
		return durableBelow(s, name, below) ||
			((s.Offline || s.Gone) && g.r.Excuse(checker.SyncedReplicas, checker.OfflineReplica)) ||
			(s.Spoiled("/"+name) && g.r.Excuse(checker.SyncedReplicas, checker.ChangedFiles))
	})
}

// durableBelow reports whether the replica's batch just below the given offset would survive a power loss. A
// moving replica is briefly in two directories, and a durable copy in either suffices. The function reads the
// disk, because the replica may have moved since the Monitor last scanned it.
func durableBelow(s *Node, name string, below int64) bool {
	there := false
	for _, dir := range s.Recovery.LogDirs {
		path := dir + "/" + name
		if _, ok := s.Recovery.TopicID(path); !ok {
			continue
		}
		there = true
		if folderDurableBelow(s, path, below) {
			return true
		}
	}
	return !there
}

// folderDurableBelow is like durableBelow, for one folder.
func folderDurableBelow(s *Node, path string, below int64) bool {
	if below <= s.Recovery.archiveOf(path).End() {
		return true // compaction may be replacing this segment, and another check covers the replacement's durability
	}
	for _, f := range slices.Backward(disklog.SegmentFiles(s.Disk, path)) {
		if f.Base >= below {
			continue
		}
		batches := s.Segments.Durable(strings.TrimSuffix(f.Path, ".swap"))
		return len(batches) > 0 && batches[len(batches)-1].Last >= below-1
	}
	return true // the log has no segment below the offset, so there is nothing that could be lost
}

// processLog identifies one log between a start of a node and its exit. id is the topic id. It is zero in keys
// that are built from node events, because events carry no topic id.
type processLog struct {
	node  int32
	boots int
	name  string
	id    [16]byte
}

// reportedMark is the highest high watermark that a process had reported for a log by a given event number.
type reportedMark struct {
	at            history.Stamp
	highWatermark int64
}

// polled is called with the result of a client's fetch. It checks that the high watermark that one process
// reports for a replica never decreases, even across leader changes, except after a permitted loss (invariant
// I6). Otherwise a consumer that reads from a follower would see records disappear.
func (g *Monitor) polled(p history.Poll) {
	for _, s := range g.r.nodes {
		if s.Addr() != p.Node {
			continue
		}
		name := g.r.Rec.Name(p.Partition)
		if p.Invoke < max(s.born, s.deletedAt[name]) {
			return // the response may come from an earlier process, or from a replica that was since deleted
		}
		told := client.Told{Log: p.Partition, Below: p.HighWatermark, By: p.Node}
		if c, ok := g.lastLoss[p.Partition]; ok && (p.Invoke < c.at || p.LeaderEpoch < c.epoch || g.stranded(name, c, told)) {
			return
		}
		g.checkWatermark(processLog{s.ID, s.Boots, name, g.r.Rec.TopicID(p.Partition)}, p.HighWatermark, p.Invoke, p.Return)
		return
	}
}

// checkWatermark records a reported high watermark, and compares it with those returned before the request was
// sent.
func (g *Monitor) checkWatermark(v processLog, highWatermark int64, asked, answered history.Stamp) {
	list := g.watermarks[v]
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].at >= asked {
			continue
		}
		if highWatermark < list[i].highWatermark {
			g.verdict.Failf(checker.HighWatermarkMonotonic, v.name, "node %d returns the high watermark %d, but had returned %d before this request was sent",
				v.node, highWatermark, list[i].highWatermark)
			g.flushVerdict()
		}
		break
	}
	if n := len(list); n == 0 || list[n-1].highWatermark < highWatermark {
		g.watermarks[v] = append(list, reportedMark{answered, highWatermark})
	}
}

// resetWatermarks discards a log's reported high watermarks after a loss.
func (g *Monitor) resetWatermarks(name string) {
	for v := range g.watermarks { //order: each entry is independent
		if v.name == name {
			delete(g.watermarks, v)
		}
	}
}

// followerStart is a follower's log end when it began to follow in an epoch.
type followerStart struct {
	epoch int32
	end   int64
}

// follows records a replica's log end offset when it becomes a follower. If that is below a high watermark
// that the process has reported, the log is a new one with the same name, so the old watermarks are discarded.
func (g *Monitor) follows(s *Node, e replica.FollowerBegan) {
	name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
	g.followers[processLog{node: s.ID, boots: s.Boots, name: name}] = followerStart{e.LeaderEpoch, e.Offset}
	for v, list := range g.watermarks { //order: each entry is independent
		if v.node == s.ID && v.name == name && e.Offset < list[len(list)-1].highWatermark {
			delete(g.watermarks, v)
		}
	}
}

// diverged checks a follower's truncation (invariant I1). Records fetched from the current leader cannot
// diverge from that leader's log, so the follower may truncate only records that it had before it began to
// follow.
func (g *Monitor) diverged(s *Node, e replica.LogDiverged) {
	name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
	v := processLog{node: s.ID, boots: s.Boots, name: name}
	c, ok := g.followers[v]
	if ok && c.epoch == e.LeaderEpoch && e.From > c.end {
		g.verdict.Failf(checker.ReplicasMatch, name,
			"node %d began to follow in epoch %d at log end offset %d, and now truncates offsets %d to %d: it has since appended records that its leader lacks",
			s.ID, e.LeaderEpoch, c.end, e.To, e.From)
		g.flushVerdict()
	}
	g.followers[v] = followerStart{e.LeaderEpoch, e.To}
}

// ReportedHighWatermark checks that the high watermark which the node has just returned for partition 0 has
// not decreased (invariant I6). The last argument is the event number at which the request was sent.
func (s *Node) ReportedHighWatermark(topic *client.Topic, highWatermark int64, asked history.Stamp) {
	if g := s.r.Monitor; g != nil {
		g.checkWatermark(processLog{s.ID, s.Boots, topic.Name + "-0", topic.ID}, highWatermark, asked, s.r.Rec.Stamp())
	}
}

// checkStray checks I32 when a broker takes a log out of service as a stray. That is a violation if the
// replica has been assigned to the broker since before the broker started, however far the broker's metadata
// lags (KAFKA-13127).
//
// A later assignment is exempt. The Monitor sees commits on the disks before any node learns of them, so the
// broker may not know of that assignment yet. Treating the log as a stray is then safe, since nothing relies
// on a new replica before it has fetched.
func (g *Monitor) checkStray(s *Node, e event.LogStray) {
	g.Refresh()
	p := g.Quorum.State.Named(e.Log)
	if p == nil || meta.UUIDString(p.ID) != e.TopicID || !slices.Contains(p.Replicas, s.ID) || p.Placed >= s.bootedAt {
		return
	}
	if slices.Contains(p.Adding, s.ID) && !p.Member(s.ID) {
		return
	}
	g.verdict.Failf(checker.FilesMatchTopicID, s.Where(e.Log),
		"is marked as stray, but has been assigned to this broker since metadata offset %d (the broker started at metadata offset %d)",
		p.Placed, s.bootedAt)
	g.flushVerdict()
}
