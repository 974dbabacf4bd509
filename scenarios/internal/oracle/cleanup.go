package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/logfile"
	"seedlog/checker/store"
	"seedlog/node/event"
	"seedlog/scenarios/client"
)

// Cleanup checks each step of retention (I24) and compaction (I23) against the disk, at the rename
// that commits it.
type Cleanup struct {
	r *Oracle
	// Policies are, by topic, all settings that were ever requested: a broker that is cut off may
	// still act on any of them. Topics with retention or a changing cleanup.policy need an entry.
	Policies map[string][]store.Policy

	starts map[string]int64 // the highest permitted log start offset, by partition
	passes map[replicaName]passStart
}

type replicaName struct {
	node int32
	log  string
}

// passStart is a machine's clock when a compaction began.
type passStart struct {
	boots           int
	nowMs, jumpedMs int64
}

// WatchCleanup starts the checks on all nodes. The caller passes their events to HandleEvent.
func (r *Oracle) WatchCleanup() *Cleanup {
	c := &Cleanup{r: r, Policies: map[string][]store.Policy{}, starts: map[string]int64{}, passes: map[replicaName]passStart{}}
	h, _, _, _ := r.Rec.Take()
	h.Compacted = func(log int, offset int64) bool { return r.archives[r.Rec.Name(log)].Removed(offset) }
	for _, s := range r.nodes {
		s.Disk.OnRename(func(to string) {
			switch {
			case strings.HasSuffix(to, ".log.swap"):
				c.swapped(s, to)
			case Base(to) == "log-start-offset-checkpoint":
				c.startsStored(s, to)
			}
		})
	}
	return c
}

// HandleEvent notes when compactions begin and end.
func (c *Cleanup) HandleEvent(s *Node, e event.Event) {
	name := func() replicaName {
		var f event.Fields
		e.Fields(&f)
		return replicaName{s.ID, fmt.Sprintf("%s-%d", f.List[0].Text, f.List[1].Num)}
	}
	switch e.Name() {
	case "compaction-started":
		c.passes[name()] = passStart{s.Boots, s.UnixMilli(), s.JumpedMs()}
	case "log-compacted", "compaction-interrupted", "compaction-failed":
		delete(c.passes, name())
	}
}

// intact reports that no fault has changed the stored bytes of a log.
func intact(s *Node, dir string) bool { return !s.Recovery.damaged(dir) && !s.Recovery.forgot(dir) }

func (c *Cleanup) swapped(s *Node, path string) {
	dir := Parent(path)
	name := Base(dir)
	pass := c.passes[replicaName{s.ID, name}]
	if pass.boots != s.Boots || c.r.World.Sched.Current().Name() != "compactor" {
		return // a repair or a recovery swaps segments too, also during a compaction
	}
	p := s.Recovery.ParseLogs(dir).Stored()
	swap := store.Swap{EarliestMs: pass.nowMs - (s.JumpedMs() - pass.jumpedMs), LatestMs: s.LatestUnixMilli(), Durable: durableEnd(s, dir, p)}
	swap.Base, _ = strconv.ParseInt(Base(path)[:20], 10, 64)
	swap.Log, _ = s.Disk.ReadFile(path)
	created := s.Config.Topic(c.r.Rec.TopicConfigs(topicOf(name)))
	swap.Policy = store.Policy{DeleteRetentionMs: created.DeleteRetentionMs, MinCompactionLagMs: created.MinCompactionLagMs}
	swap.Policy.Compact = created.CleanupCompact || strings.HasPrefix(name, "__") ||
		slices.ContainsFunc(c.Policies[topicOf(name)], func(x store.Policy) bool { return x.Compact })
	p.Batches(func(b *logfile.Batch) {
		swap.ProducersExpire = swap.ProducersExpire || swap.LatestMs-b.MaxTs >= s.Config.ProducerIDExpirationMs
	})
	if c.r.archives[name] == nil {
		c.r.archives[name] = store.NewArchive()
		c.r.archives[name].OnEmptied = func() { c.r.Excuse(checker.Swaps, checker.EmptiedByRepair) }
	}
	c.r.Count(checker.Swaps, 1)
	reliesOn, v := c.r.archives[name].CheckSwap(p, swap)
	if intact(s, dir) {
		c.r.Verdict.Merge(v)
		c.r.Found = c.r.Found || !v.OK()
		c.committed(s, name, reliesOn)
	}
}

// durableEnd is the offset below which a power loss takes nothing of a log.
func durableEnd(s *Node, dir string, p *store.Partition) int64 {
	for _, seg := range p.Segments {
		size := s.Disk.DurableEnd(fmt.Sprintf("%s/%020d.log", dir, seg.Base))
		if i := slices.IndexFunc(seg.Batches, func(b logfile.Batch) bool { return b.Pos+b.Size() > size }); i >= 0 {
			return seg.Batches[i].Base
		}
	}
	return p.LogEndOffset()
}

// committed treats what a broker relies on like a high watermark that it told a client: every
// electable replica must have it (I3).
func (c *Cleanup) committed(s *Node, name string, below int64) {
	if g, log := c.r.Monitor, c.r.Rec.Index(name); g != nil && log >= 0 && below > g.Replicas.HighWatermark(name) {
		g.told(client.Told{Log: log, Below: below, By: s.Addr(), Epoch: -1})
		g.Check()
	}
}

// startsStored checks the log start offsets that neither DeleteRecords nor another replica explains.
func (c *Cleanup) startsStored(s *Node, path string) {
	stored := s.Recovery.ReadCheckpoint(path)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		policies, log, from, to := c.Policies[topicOf(name)], c.r.Rec.Index(name), c.starts[name], stored[name]
		if policies == nil || log < 0 || to <= from {
			continue
		}
		c.starts[name] = to
		h, _, _, _ := c.r.Rec.Take()
		for _, x := range h.Removals {
			if x.Partition == log {
				from = max(from, x.Before)
			}
		}
		if to <= from {
			continue
		}
		h.Removals = append(h.Removals, history.Removal{Invoke: c.r.Rec.Stamp(), Partition: log, Before: to})
		if dir := Parent(path) + "/" + name; intact(s, dir) {
			v := s.Recovery.ParseLogs(dir).CheckRetention(from, to, policies, s.LatestUnixMilli())
			c.r.Verdict.Merge(v)
			c.r.Found = c.r.Found || !v.OK()
			c.committed(s, name, to)
		}
	}
}

// Verify checks the disks of stopped nodes. idleSinceMs is, by node id, a time on its clock after
// which nothing was appended and retention was checked.
func (c *Cleanup) Verify(idleSinceMs map[int32]int64) {
	for _, s := range c.r.nodes {
		for _, dir := range s.Recovery.Dirs() {
			name := Base(dir)
			policies := c.Policies[topicOf(name)]
			if s.Gone || !intact(s, dir) || policies == nil && c.r.archives[name] == nil {
				continue
			}
			p := s.Recovery.ParseLogs(dir)
			c.r.Verdict.Merge(p.CheckCleanerOffset(s.Recovery.ReadCheckpoint(Parent(dir) + "/cleaner-offset-checkpoint")[name]))
			if len(policies) == 1 && !policies[0].Compact {
				c.r.Verdict.Merge(p.CheckRetained(policies[0], idleSinceMs[s.ID]))
			}
		}
	}
}
