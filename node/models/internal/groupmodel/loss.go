package groupmodel

import (
	"fmt"
	"slices"
	"time"

	"seedlog/sim/model"
)

// Loss is a randomized test of consumer, streams and share groups. It checks that a group reaches a complete
// assignment again after its coordinator's compacted log has lost records.
var Loss = model.Model{
	Name: "group-loss", Doc: "groups converge after their compacted log is truncated", Run: runLoss, Cases: 10,
}

func runLoss(t *model.T) {
	name := model.Pick(t, "protocol", []string{"consumer", "streams", "share"})
	send := map[string]sendHeartbeat{"consumer": sendConsumerHeartbeat, "streams": sendStreamsHeartbeat, "share": sendShareHeartbeat}[name]
	g, static := newLossyGroup(t, send), name != "share" && t.OneIn(2, "static")
	g.randomSteps(t, static)
	g.loseAfterCompaction(func() {
		g.randomSteps(t, static)
		compacted := len(g.log)
		g.randomSteps(t, static)
		g.log, g.at = g.log[:compacted], g.at[:compacted]
	})
	g.restart()
	g.members = slices.DeleteFunc(g.members, func(*heartbeater) bool { return t.Sometimes(2, "dies") })
	if len(g.members) == 0 {
		g.add(nil)
	}
	g.converge(t, name == "share")
}

// heartbeater is a member of a consumer, share or streams group that joins again after an error.
type heartbeater struct {
	id       string
	instance *string
	epoch    int32
	owned    []int32
}

type sendHeartbeat func(*shareHost, *heartbeater)

func sendConsumerHeartbeat(h *shareHost, m *heartbeater) {
	req := beatOf(m.id, m.epoch, m.owned...)
	req.InstanceID = m.instance
	resp := h.beat(req)
	if m.epoch, m.owned = resp.MemberEpoch, nil; resp.Assignment != nil && len(resp.Assignment.Topics) > 0 {
		m.owned = resp.Assignment.Topics[0].Partitions
	}
}

func sendStreamsHeartbeat(h *shareHost, m *heartbeater) {
	thread := &streamThread{h: h.host, id: m.id, instance: m.instance, epoch: m.epoch, active: m.owned}
	thread.send(thread.request())
	if m.epoch, m.owned = thread.epoch, thread.active; thread.last.Response.ErrorCode != 0 {
		m.epoch, m.owned = 0, nil
	}
}

func sendShareHeartbeat(h *shareHost, m *heartbeater) {
	resp := h.heartbeat(m.id, m.epoch)
	if m.epoch, m.owned = resp.MemberEpoch, nil; resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
		m.owned = resp.Assignment.TopicPartitions[0].Partitions
	}
	for len(h.jobs) > 0 {
		h.complete()
	}
}

// lossyGroup is the group that [Loss] tests, together with its coordinator and its simulated members. The
// group reads four partitions.
type lossyGroup struct {
	*shareHost
	send    sendHeartbeat
	members []*heartbeater
	joins   int
}

func newLossyGroup(t *model.T, send sendHeartbeat) *lossyGroup {
	h := newShareHost(t)
	h.cfg.Streams.InitialRebalanceDelayMs, h.cfg.Streams.AssignmentIntervalMs = 0, 0
	h.createTopic("log", 2, 4)
	return &lossyGroup{shareHost: h, send: send}
}

func (g *lossyGroup) add(instance *string) {
	g.joins++
	m := &heartbeater{id: fmt.Sprint("m", g.joins), instance: instance}
	g.members = append(g.members, m)
	g.send(g.shareHost, m)
}

func (g *lossyGroup) remove(i int, epoch int32) {
	g.members[i].epoch = epoch
	g.send(g.shareHost, g.members[i])
	g.members = slices.Delete(g.members, i, i+1)
}

// replace restarts the static member at index i: that member leaves with epoch -2, and a new one joins with
// the same instance ID.
func (g *lossyGroup) replace(i int) {
	instance := g.members[i].instance
	g.remove(i, -2)
	g.add(instance)
}

func (g *lossyGroup) randomSteps(t *model.T, static bool) {
	for range model.Range(t, "steps", 0, 6) {
		t.Logf("request")
		i := model.Range(t, "member", 0, 2)
		switch action := model.Pick(t, "action", []string{"heartbeat", "restart", "leave"}); {
		case i >= len(g.members) && static:
			g.add(new(fmt.Sprint("i", g.joins)))
		case i >= len(g.members):
			g.add(nil)
		case action == "leave" && t.Enabled(action):
			g.remove(i, -1)
		case action == "restart" && static && t.Enabled(action):
			g.replace(i)
		default:
			g.send(g.shareHost, g.members[i])
		}
	}
}

// converge sends heartbeats for two session timeouts. Then each partition must have an owner, and each member a partition.
func (g *lossyGroup) converge(t *model.T, shared bool) {
	for range 10 {
		for _, m := range g.members {
			before := m.epoch
			if g.send(g.shareHost, m); 0 < m.epoch && m.epoch < before {
				t.Fatalf("the epoch of %s fell from %d to %d", m.id, before, m.epoch)
			}
		}
		g.advance(9 * time.Second)
	}
	var owned []int32
	for _, m := range g.members {
		if owned = append(owned, m.owned...); len(m.owned) == 0 {
			t.Fatalf("%s has no partition", m.id)
		}
	}
	if slices.Sort(owned); shared {
		owned = slices.Compact(owned)
	}
	if !slices.Equal(owned, []int32{0, 1, 2, 3}) {
		t.Fatalf("the members own %v", owned)
	}
}
