// Package mirrormodel checks the planner of mirroring. A copy of a compacted partition must end with the source's keys
// and values, whichever replicas it has read and however long it has paused. A promotion must lose nothing unnamed.
package mirrormodel

import (
	"maps"
	"slices"

	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/node/mirror/link"
	"seedlog/node/mirror/plan"
	"seedlog/sim/model"
	"seedlog/storage/record"
)

// Model is the model of mirroring.
var Model = model.Model{Name: "mirror", Doc: "a mirror keeps no deleted key, and a promotion loses nothing unnamed", Run: run, Cases: 15}

// copier is a mirror's partition. The first copy is in the metadata, and the rest is lost with a leader.
type copier struct {
	*model.T
	source
	nowMs, createdMs int64

	copied    []entry
	end       int64
	lastBatch []byte
	first     meta.FirstCopy
	freshness plan.Freshness
	detour    plan.Detour
	restarts  int
}

func newLink(settings ...string) *link.Link {
	config := meta.Config{{Name: link.ClusterIDSetting, Value: "source"}, {Name: link.TopicIDSetting, Value: meta.UUIDString(topicID)}}
	for pair := range slices.Chunk(settings, 2) {
		config = append(config, meta.ConfigEntry{Name: pair[0], Value: pair[1]})
	}
	slices.SortFunc(config, func(a, b meta.ConfigEntry) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
	return &link.Link{Topic: &meta.Topic{Name: topic, Partitions: []*meta.Partition{{Replicas: []int32{1, 2}}}}, Settings: config}
}

func run(t *model.T) {
	c := &copier{T: t, nowMs: 1, createdMs: 1}
	broker := func() int32 { return model.Range[int32](t, "broker", 0, brokers-1) }
	c.magic = model.Pick(t, "format", []int8{0, 1, 2, 2})
	write := func() {
		n := 1
		wrapper := int64(-1)
		if c.magic < record.MagicV2 && t.OneIn(2, "compressed") {
			n = model.Range(t, "records", 1, 3)
			wrapper = c.source.end()
		}
		for range n {
			c.write(string(rune('a'+model.Range(t, "key", 0, 4))), t.OneIn(3, "tombstone"), wrapper)
		}
	}
	for range 12 {
		write()
	}
	c.clean(broker(), c.nowMs)
	c.nowMs += retentionMs
	t.Repeat(80, map[string]model.Action{
		"write": {Weight: 4, Do: write},
		"clean": {Weight: 6, Do: func() { c.clean(broker(), c.nowMs) }},
		"wait":  {Weight: 4, Do: func() { c.nowMs += 100 << model.Range(t, "doublings of 100 ms", 0, 9) }},
		"fetch": {Weight: 8, Do: func() { c.step(model.Range(t, "batches", 1, 3)) }},
		"elect": {Weight: 3, Do: func() { c.elect(broker()) }},
		"stop":  {Weight: 1, Do: func() { id := broker(); c.down[id] = id != c.leader }},
		"new leader": {Weight: 1, Do: func() {
			c.freshness = plan.Freshness{}
			c.detour = plan.Detour{}
		}},
		"gap":       {Weight: 2, Do: func() { checkGap(t) }},
		"survey":    {Weight: 1, Do: c.checkSurvey},
		"promotion": {Weight: 1, Do: func() { checkPromotion(t); checkSettings(t); checkShares(t) }},
	}, nil)
	c.down = [brokers]bool{}
	for before := c.restarts; c.end < c.source.end(); c.elect(broker()) { // rolling restarts alone must not cost the progress
		c.step(1)
		if c.restarts > before+1 {
			t.Fatalf("the copy begins again and again")
		}
	}
	if got, want := table(c.copied), table(c.written); !maps.Equal(got, want) {
		t.Fatalf("the mirror has %v, and the source %v", got, want)
	}
}

func (c *copier) elect(broker int32) {
	c.leader = broker
	c.epoch++
	c.down[broker] = false
}

// step chooses a replica, and copies a few of its batches.
func (c *copier) step(batches int) {
	v := c.view(false)
	now := link.CaughtUp{AtMs: c.nowMs, RetentionMs: retentionMs}
	route, f := v.Route(topic, 0)
	if f != nil || v.Identifies(newLink()) != nil || v.Restored(newLink()) {
		c.Fatalf("the source is not recognized: %v", f)
	}
	if c.end == 0 && plan.Renews(c.first, route.Broker, c.end, c.nowMs) {
		c.first = meta.FirstCopy{Replica: route.Broker, End: c.source.end(), AtMs: c.nowMs, RetentionMs: retentionMs}
		c.detour = plan.Detour{}
	}
	from := route.Broker
	if plan.Binds(c.first, c.end, c.nowMs) {
		addr, wait := c.detour.Next(v, route, c.first, c.createdMs, c.nowMs)
		if wait != nil {
			return
		} else if addr == "" {
			c.restart()
			return
		} else {
			from = c.first.Replica
			c.detour = (plan.Detour{})
			if addr != v.Brokers[from] {
				c.Fatalf("the first copy from broker %d goes on at %s", from, addr)
			}
		}
	}
	if c.lastBatch != nil {
		if verdict, err := plan.Compare(c.lastBatch, c.fetch(from, c.end-1, 1)); err != nil || verdict == plan.Different {
			c.Fatalf("an intact source differs at offset %d: %v", c.end-1, err)
		}
	}
	// A response may end inside a batch. A damaged batch must not be copied, and may stop the copy.
	fetched := c.fetch(from, c.end, batches)
	damaged := len(fetched) > 0 && c.OneIn(10, "damaged")
	if damaged {
		fetched[len(fetched)-1-c.Rand.IntN(8)] ^= 1 << c.Rand.IntN(8)
	} else if len(fetched) > 0 && c.OneIn(10, "cut") {
		fetched = fetched[:c.Rand.IntN(len(fetched))]
	}
	next, err := plan.Translate(fetched, c.end, c.source.end(), 0)
	if err != nil && damaged {
		return
	} else if err != nil {
		c.Fatalf("%v", err)
	}
	if err := next.CheckInvariants(c.end, c.source.end()); err != nil {
		c.Fatalf("%v", err)
	}
	c.freshness.Observe(c.end, c.source.end(), now)
	c.freshness.ReadFrom(int64(from))
	c.freshness.AssumeEmpty(link.CaughtUp{AtMs: c.first.AtMs, RetentionMs: c.first.RetentionMs})
	if next.Compacted && c.end > 0 && c.freshness.CheckGap(c.nowMs, retentionMs, false, false) != nil {
		c.restart()
		return
	}
	c.append(next.Batches)
}

func (c *copier) append(batches []byte) {
	for len(batches) > 0 {
		h, _ := record.ParseHeader(batches)
		_, size, _, _ := record.Peek(batches)
		if h.BaseOffset != c.end {
			c.Fatalf("a batch begins at offset %d, and the mirror ends at %d", h.BaseOffset, c.end)
		}
		c.lastBatch = nil
		records := record.NewRecords(batches[:size], nil, 1<<20)
		for records.Next() {
			e := entry{offset: records.Record().Offset, key: string(records.Record().Key), value: string(records.Record().Value)}
			e.wrapper = c.written[e.offset].wrapper
			c.copied = append(c.copied, e)
			c.lastBatch = batches[:size]
			if e != c.written[e.offset] {
				c.Fatalf("the mirror has %+v, and the source %+v", e, c.written[e.offset])
			}
		}
		records.Close()
		c.end = h.NextOffset()
		batches = batches[size:]
	}
}

// restart empties the mirror. The planner must refuse that if the mirror has a record that the source lacks.
func (c *copier) restart() {
	status := []mirror.Partition{{Condition: mirror.Outdated, LogEnd: c.end}}
	b := plan.Bounds{End: c.source.end()}
	l := newLink()
	if c.end > 0 {
		truncated, _ := plan.Restart(l, status, []plan.Bounds{{End: c.end - 1}}, false)
		deleted, _ := plan.Restart(newLink(link.LocalSetting, "retention.ms"), status, []plan.Bounds{{Start: 1, End: b.End}}, false)
		restored, _ := plan.Restart(l, status, []plan.Bounds{b}, true)
		crossed := newLink()
		crossed.Partitions[0].Removals.SourceShortAt = 1 + c.Rand.Int64N(c.end)
		lost, _ := plan.Restart(crossed, status, []plan.Bounds{b}, false)
		if reason := truncated + deleted + restored + lost; reason != "" {
			c.Fatalf("a restart destroys the only copy: %s", reason)
		}
	}
	b.Start = c.Rand.Int64N(b.End + 1) // the mirror follows the source's deletions
	if reason, refusal := plan.Restart(l, status, []plan.Bounds{b}, false); reason == "" {
		c.Fatalf("an outdated mirror stays stopped: %s", refusal)
	}
	*c = copier{T: c.T, source: c.source, nowMs: c.nowMs, createdMs: c.nowMs, restarts: c.restarts + 1}
}

// checkSurvey isolates the leader, and lets some brokers answer. They must never confirm it once it is replaced.
func (c *copier) checkSurvey() {
	old := c.view(false)
	now := c.source
	successor := model.Range[int32](c.T, "successor", 0, brokers-1)
	deleted := c.OneIn(4, "deleted")
	if !c.down[successor] && successor != c.leader {
		now.leader, now.epoch = successor, c.epoch+1
	}
	survey := plan.Survey{}
	all := true
	for _, id := range slices.Sorted(maps.Keys(old.Questions([]string{topic}))) {
		switch {
		case c.OneIn(4, "silent"):
			all = false
		case id == now.leader || c.OneIn(2, "informed"):
			survey[id] = now.view(deleted)
		default:
			survey[id] = old
		}
	}
	all = all && len(survey) > brokers/2 // the brokers that are down could have started, and elected one of them
	if confirmed := survey.Confirms(old, topic) == nil; confirmed != (all && now.leader == c.leader && !deleted) {
		c.Fatalf("leader %d is confirmed: %t, and broker %d leads", c.leader, confirmed, now.leader)
	}
	if now.view(true).Identifies(newLink()) == nil {
		c.Fatalf("a deleted topic is recognized")
	}
	if !deleted && survey.Deleted(now.view(true), topic) {
		c.Fatalf("one broker's outdated metadata counts as a deletion")
	}
}
