package oracle

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/logfile"
	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/scenarios/client"
	"seedlog/storage"
)

// Cleanup checks each step of retention and compaction against the disk (I24 and I23 in docs/internals/invariants.md).
// It does so at the moment of the file rename that makes the step take effect.
type Cleanup struct {
	r *Oracle
	// Policies holds, by topic, the cleanup settings that the scenario has requested. Retention is checked only
	// for topics with an entry. A node may not have seen the latest request yet, so each deletion or compaction is
	// judged by the settings in that node's own metadata.
	Policies map[string][]store.Policy

	starts map[string]int64 // the highest permitted log start offset, by partition
	passes map[replicaName]*pass
	// decisions holds each replica's retention decisions whose new log start offset is not in the checkpoint file
	// yet.
	decisions map[replicaName][]decision
	// idle holds each replica's log as it was when NoteIdle was called.
	idle map[replicaName]*store.Partition
}

type replicaName struct {
	node int32
	log  string
}

// pass is a compaction in progress.
type pass struct {
	task *task.T
	// nowMs and jumpedMs are the machine's wall time and the sum of its clock jumps when the pass began.
	nowMs, jumpedMs int64
	// images are the metadata images that the node has used since the pass began.
	images []*meta.Image
}

// decision records that retention chose to delete the records below offset, and the settings that the node had
// at that moment.
type decision struct {
	offset   int64
	policies []store.Policy
	whole    bool // offset was a segment's base offset, so only whole segments are deleted
}

// WatchCleanup starts the checks of [Cleanup] on all nodes. The caller must forward the nodes' events to
// HandleEvent, and the values that they pass to task.Report to HandleFact.
func (r *Oracle) WatchCleanup() *Cleanup {
	c := newCleanup(r)
	for _, s := range r.nodes {
		s.OnRename(func(to string) { c.renamed(s, to) })
	}
	return c
}

func newCleanup(r *Oracle) *Cleanup {
	c := &Cleanup{r: r, Policies: map[string][]store.Policy{}, starts: map[string]int64{}, passes: map[replicaName]*pass{}}
	c.decisions = map[replicaName][]decision{}
	h, _, _, _ := r.Rec.Take()
	h.Compacted = func(log int, offset int64) bool { return r.archives.named(r.Rec.Name(log)).Removed(offset) }
	return c
}

func (c *Cleanup) renamed(s *Node, to string) {
	switch {
	case strings.HasSuffix(to, ".log.swap"):
		c.swapped(s, to)
	case Base(to) == "log-start-offset-checkpoint":
		c.startsStored(s, to)
	}
}

// HandleEvent takes an event of node s, and uses it to track which compactions are in progress.
func (c *Cleanup) HandleEvent(s *Node, e event.Event) {
	name := func() replicaName {
		var f event.Fields
		e.Fields(&f)
		return replicaName{s.ID, fmt.Sprintf("%s-%d", f.List[0].Text, f.List[1].Num)}
	}
	switch e.Name() {
	case "compaction-started":
		c.passes[name()] = &pass{c.r.World.Sched.Current(), s.UnixMilli(), s.JumpedMs(), slices.Clone(s.images)}
	case "log-compacted", "compaction-interrupted", "compaction-failed":
		// Compare the tasks, because the compaction of a deleted log may end after that of a new log with the same
		// name has begun.
		if p := c.passes[name()]; p != nil && p.task == c.r.World.Sched.Current() {
			delete(c.passes, name())
		}
	}
}

// HandleFact takes a value that node s passed to task.Report. It records which settings the node had during
// each compaction and each retention decision.
func (c *Cleanup) HandleFact(s *Node, fact any) {
	switch f := fact.(type) {
	case quorum.Publishing:
		for name, p := range c.passes { //order: each entry is independent
			if name.node == s.ID && !f.Done {
				p.images = append(p.images, f.Image)
			}
		}
	case storage.RetentionDecided:
		name := replicaName{s.ID, Base(f.Path)}
		_, whole := s.Disk.Size(fmt.Sprintf("%s/%020d.log", f.Path, f.Offset))
		c.decisions[name] = append(c.decisions[name], decision{f.Offset, s.policies(topicOf(name.log), s.images), whole})
	}
}

// policies returns a topic's settings in each of the images.
func (s *Node) policies(topic string, images []*meta.Image) (list []store.Policy) {
	var last meta.Config
	for i, image := range images {
		set := image.Config(meta.TopicResource, topic)
		if i > 0 && slices.Equal(set, last) {
			continue
		}
		t := s.Config.Topic(set.Map())
		last = set
		list = append(list, store.Policy{
			Compact: t.CleanupCompact, Delete: t.CleanupDelete, Exact: t.ExactRetention, RetentionMs: t.RetentionMs, RetentionBytes: t.RetentionBytes,
			DeleteRetentionMs: t.DeleteRetentionMs, MinCompactionLagMs: t.MinCompactionLagMs,
		})
	}
	return list
}

// intact reports whether check c can be applied to the log in dir, because no fault has damaged the log or
// dropped its writes. It also records in the run's statistics whether c was applied or skipped.
func intact(s *Node, c checker.Check, dir string) bool {
	s.r.Count(c, 1)
	return !((s.Recovery.damaged(dir) || s.Recovery.forgot(dir)) && s.r.Excuse(c, checker.ChangedFiles))
}

func (c *Cleanup) swapped(s *Node, path string) {
	dir := Parent(path)
	name := Base(dir)
	pass := c.passes[replicaName{s.ID, name}]
	if pass == nil || pass.task != c.r.World.Sched.Current() {
		c.repaired(s, path) // the current task is not compacting, so the .swap file comes from log repair or recovery
		return
	}
	p := s.Recovery.ParseLogs(dir).Stored()
	swap := store.Swap{EarliestMs: pass.nowMs - (s.JumpedMs() - pass.jumpedMs), LatestMs: s.LatestUnixMilli(), Durable: durableEnd(s, dir, p)}
	swap.Base, _ = strconv.ParseInt(Base(path)[:20], 10, 64)
	swap.Log, _ = s.Disk.ReadFile(path)
	inForce := s.policies(topicOf(name), pass.images)
	if i := slices.IndexFunc(inForce, func(x store.Policy) bool { return x.Compact }); i >= 0 {
		swap.Policy = inForce[i]
	}
	swap.InForce = inForce
	swap.ProducersExpire = true
	swap.IdleSince = func(offset int64) bool { return c.r.ExpiredBetween(name, offset, math.MaxInt64) }
	reliesOn, v := c.r.openArchive(name, s.topicIn(dir)).CheckSwap(p, swap)
	if intact(s, checker.Swaps, dir) {
		c.r.Verdict.Merge(v)
		c.r.Found = c.r.Found || !v.OK()
		c.committed(s, name, reliesOn)
	}
	c.checkExpired(s, dir)
}

// repaired notes the batches that a repair left out of a segment because their records were already deleted.
// It adds them to the partition's store.Archive, which lists the records that may be absent from the log.
func (c *Cleanup) repaired(s *Node, swap string) {
	name := Base(Parent(swap))
	start := int64(0)
	for _, o := range c.r.nodes {
		start = max(start, o.storedStart(name))
	}
	if g := c.r.Monitor; g != nil {
		start = max(start, g.deletableBelow(name))
	}

	before, _ := s.Segments.Segment(strings.TrimSuffix(swap, ".swap"))
	after, _ := s.Disk.ReadFile(swap)
	kept, _, _ := logfile.Scan(after)
	for _, b := range before.Batches {
		if b.Last < start && !bytes.Contains(after, b.Raw) {
			c.r.Count(checker.Swaps, 1)
			c.r.Excuse(checker.Swaps, checker.RepairedGap)
			c.r.openArchive(name, s.topicIn(Parent(swap))).DropDeleted(b, kept)
		}
	}
}

// durableEnd returns the offset below which a log would survive a power loss.
func durableEnd(s *Node, dir string, p *store.Partition) int64 {
	for _, seg := range p.Segments {
		size := s.Disk.DurableEnd(fmt.Sprintf("%s/%020d.log", dir, seg.Base))
		if i := slices.IndexFunc(seg.Batches, func(b logfile.Batch) bool { return b.Pos+b.Size() > size }); i >= 0 {
			return seg.Batches[i].Base
		}
	}
	return p.LogEndOffset()
}

// committed checks that the records that retention or compaction relied on, those with offset < below, are
// committed. To do so it reports that bound to the [Monitor] as a high watermark of s. The Monitor then checks
// that every electable replica has those records (I3).
func (c *Cleanup) committed(s *Node, name string, below int64) {
	if g, log := c.r.Monitor, c.r.Rec.Index(name); g != nil && log >= 0 && below > g.Replicas.HighWatermark(name) {
		g.onResponse(client.Told{Log: log, Below: below, By: s.Addr(), Epoch: -1})
		g.Check()
	}
}

// startsStored checks the log start offsets in the checkpoint file at path. If one has advanced further than a
// DeleteRecords request or another replica's log start explains, the retention settings must justify it.
func (c *Cleanup) startsStored(s *Node, path string) {
	stored := s.Recovery.ReadCheckpoint(path)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		log := c.r.Rec.Index(name)
		from := c.starts[name]
		to := stored[name]
		if c.Policies[topicOf(name)] == nil || log < 0 || to <= from {
			continue
		}
		c.starts[name] = to
		h, _, _, _ := c.r.Rec.Take()
		from = max(from, h.DeletableBelow(log))
		if to <= from {
			continue
		}
		h.Removals = append(h.Removals, history.Removal{Invoke: c.r.Rec.Stamp(), Partition: log, Before: to})
		if dir := Parent(path) + "/" + name; intact(s, checker.Retention, dir) {
			v := s.Recovery.retained(dir, from).CheckRetention(from, to, c.decidedWith(replicaName{s.ID, name}, from, to), s.LatestUnixMilli())
			c.r.Verdict.Merge(v)
			c.r.Found = c.r.Found || !v.OK()
			c.committed(s, name, to)
		}
	}
}

// decidedWith returns the retention settings under which a replica decided to raise its log start from offset
// `from` to offset `to`. If `to` was a segment boundary at the time of the decision, Policy.Exact is set, so
// that the check does not look for that boundary on the disk. Tiering may have evicted the segment since.
func (c *Cleanup) decidedWith(name replicaName, from, to int64) (policies []store.Policy) {
	c.decisions[name] = slices.DeleteFunc(c.decisions[name], func(d decision) bool { return d.offset <= from })
	for _, d := range c.decisions[name] {
		for _, p := range d.policies {
			p.Exact = p.Exact || (d.whole && d.offset == to)
			policies = append(policies, p)
		}
	}
	return policies
}

// NoteIdle saves the current logs of the topics with retention, for Verify. Call it once appends have ended.
func (c *Cleanup) NoteIdle() {
	c.idle = map[replicaName]*store.Partition{}
	for _, s := range c.r.nodes {
		for _, dir := range s.Recovery.Dirs() {
			if c.Policies[topicOf(Base(dir))] != nil {
				c.idle[replicaName{s.ID, Base(dir)}] = s.Recovery.ParseLogs(dir)
			}
		}
	}
}

// Verify checks the disks of stopped nodes. idleSinceMs maps each node id to a time on that node's clock.
// After that time the node appended nothing, and applied retention at least once.
func (c *Cleanup) Verify(idleSinceMs map[int32]int64) {
	replicas := map[string][]store.Replica{}
	for _, s := range c.r.nodes {
		for _, dir := range s.Recovery.Dirs() {
			name := Base(dir)
			policies := c.Policies[topicOf(name)]
			if s.Gone || (policies == nil && c.r.archives[name] == nil) || !intact(s, checker.Swaps, dir) {
				continue
			}
			p := s.Recovery.ParseLogs(dir)
			c.r.Verdict.Merge(p.CheckCleanerOffset(s.Recovery.ReadCheckpoint(Parent(dir) + "/cleaner-offset-checkpoint")[name]))
			// Skip logs whose oldest segments are only in the object store. Those segments expire first, and the checks of
			// tiered storage (I40) cover them.
			eviction, evicted := s.Recovery.Eviction(dir)
			if len(policies) == 1 && !policies[0].Compact && !evicted {
				nowMs := idleSinceMs[s.ID]
				if c.r.Rec.TopicConfigs(topicOf(name))["remote.storage.enable"] != "" { // a tiered log expires by its leader's clock, so use the slowest clock
					nowMs = slices.Min(slices.Collect(maps.Values(idleSinceMs)))
				}
				c.r.Verdict.Merge(p.CheckRetainedSince(cmp.Or(c.idle[replicaName{s.ID, name}], p), policies[0], nowMs))
			}
			if c.r.archives[name] != nil {
				start := s.Recovery.ReadCheckpoint(Parent(dir) + "/log-start-offset-checkpoint")[name]
				if evicted {
					start = max(start, eviction.Below) // replicas need no comparing below this offset, where all read the same remote objects
				}
				replicas[name] = append(replicas[name], store.Replica{Node: s.ID, Log: p, Start: start})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(replicas)) {
		c.r.Verdict.Merge(store.CompareViews(replicas[name], c.r.LossesOf(name)))
	}
}

// checkExpired checks I23 for the tombstones and transaction markers that compaction removes because of their
// age. The committed metadata must record the expiry, so that a replica which never fetched them can detect
// that it missed some.
func (c *Cleanup) checkExpired(s *Node, dir string) {
	name := Base(dir)
	expired := s.Recovery.archiveOf(dir).Expired()
	if c.r.Monitor == nil || len(expired) == 0 {
		return
	}
	c.r.Monitor.Refresh()
	m := c.r.Monitor.Quorum.State.Named(name)
	if id, known := s.Recovery.TopicID(dir); m == nil || (known && id != m.ID) { // the topic is deleted
		return
	}
	for _, offset := range expired {
		c.r.Count(checker.Expiries, 1)
		if offset >= m.ExpiredBelow {
			c.r.Failf(checker.CompactionKeepsLatest, name, "node %d expires the tombstone or marker at offset %d, but the metadata allows that only below %d",
				s.ID, offset, m.ExpiredBelow)
			c.r.Found = true
			return
		}
	}
}
