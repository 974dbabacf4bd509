package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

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

// lossyGroup is a test group, subscribed to four partitions, whose coordinator loses records from its log.
type lossyGroup struct {
	*shareHost
	send    sendHeartbeat
	members []*heartbeater
	joins   int
}

func newLossyGroup(t *testing.T, send sendHeartbeat) *lossyGroup {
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

// replace restarts a static member.
func (g *lossyGroup) replace(i int) {
	instance := g.members[i].instance
	g.remove(i, -2)
	g.add(instance)
}

// converge sends heartbeats for two session timeouts. Then each partition must have an owner, and each member a partition.
func (g *lossyGroup) converge(t rapid.TB, shared bool) {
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

// Replacing a static member does not raise the group epoch. If the records of that replacement are lost, the
// target assignment is incomplete but still has the current epoch. The coordinator must compute a new target
// assignment anyway.
func TestALostTargetIsAssignedAgain(t *testing.T) {
	for name, send := range map[string]sendHeartbeat{"consumer": sendConsumerHeartbeat, "streams": sendStreamsHeartbeat} {
		t.Run(name, func(t *testing.T) {
			g := newLossyGroup(t, send)
			g.add(new("stays"))
			g.add(new("dies"))
			g.converge(t, false)
			epoch := g.members[0].epoch
			g.restart()
			if g.converge(t, false); g.members[0].epoch != epoch {
				t.Errorf("a load without a loss raised the epoch from %d to %d", epoch, g.members[0].epoch)
			}
			g.loseAfterCompaction(func() { g.replace(1) })
			g.members = g.members[:1]
			g.converge(t, false)
		})
	}
}

func TestALostStandbyTaskIsAssignedAgain(t *testing.T) {
	h := streamsHost(t, 1)
	var threads []*streamThread
	for _, id := range []string{"a", "b", "c", "d", "e", "f"} {
		threads = append(threads, &streamThread{h: h, id: id, instance: new(id)})
	}
	converge := func() (standbys []int32) {
		for range 12 {
			standbys = nil
			for _, m := range threads {
				m.send(m.request())
				standbys = append(standbys, m.standby...)
			}
			h.advance(9 * time.Second)
		}
		return standbys
	}
	converge()
	i := slices.IndexFunc(threads, func(m *streamThread) bool { return len(m.active) == 0 && len(m.standby) > 0 })
	h.loseAfterCompaction(func() {
		old, next := threads[i], &streamThread{h: h, id: "next", instance: threads[i].instance}
		old.epoch = -2
		old.send(old.request())
		req := next.request()
		req.ProcessID = old.request().ProcessID
		next.send(req)
	})
	threads = slices.Delete(threads, i, i+1)
	if standbys := converge(); len(standbys) != 4 {
		t.Errorf("the standby tasks are %v, want all four", standbys)
	}
}

func TestADowngradeWithoutEpochRecordsKeepsTheGeneration(t *testing.T) {
	h := consumerHost(t)
	h.beat(beatOf("a", 0))
	before := h.joinClassic("", nil)
	h.loseAfterCompaction(func() { h.beat(beatOf("b", 0)) })
	h.beat(beatOf("a", -1))
	if after := h.joinClassic(before.MemberID, nil); after.Generation <= before.Generation {
		t.Errorf("generation %d follows %d", after.Generation, before.Generation)
	}
}
