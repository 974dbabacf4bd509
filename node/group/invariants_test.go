package group

import (
	"cmp"
	"strings"
	"testing"

	"seedlog/node/internal/groups/membership"
)

func (h *host) brokenInvariant() error {
	armed := func(k TimerKey) bool {
		_, ok := h.timers[k]
		return ok
	}
	return cmp.Or(h.shard.CheckRecords(), h.shard.CheckInvariants(armed, len(h.open)))
}

func (h *host) checkInvariants() {
	if err := h.brokenInvariant(); err != nil {
		h.t.Fatalf("%v", err)
	}
}

func TestChecksNoticeACorruptState(t *testing.T) {
	classic := func(t *testing.T) *host {
		h := consumerHost(t)
		h.commitTo("g", 2)
		h.joinClassic("", nil)
		return h
	}
	consumer := func(t *testing.T) *host {
		h := consumerHost(t)
		h.beat(beatOf("a", 0))
		h.beat(beatOf("b", 0))
		return h
	}
	streams := func(t *testing.T) *host {
		h := streamsHost(t, 0)
		(&streamThread{h: h, id: "a"}).expect("2 [0 1 2 3] []")
		(&streamThread{h: h, id: "b"}).expect("3 [] []")
		return h
	}
	share := func(t *testing.T) *host {
		h := newShareHost(t)
		h.heartbeat("a", 0)
		return h.host
	}
	for _, c := range []struct {
		want    string
		build   func(*testing.T) *host
		corrupt func(*host, *group)
	}{
		{"offer the protocols", classic, func(_ *host, g *group) { g.support["range"]++ }},
		{"is not a member", classic, func(_ *host, g *group) { g.leader = "gone" }},
		{"the sync timer runs: false", classic, func(h *host, _ *group) { delete(h.timers, TimerKey{TimerSync, "g", ""}) }},
		{"by group", classic, func(h *host, _ *group) { h.shard.readers.add("t", "g", 1) }},
		{"1 requests have no reply", classic, func(h *host, _ *group) { h.ticket("lost") }},
		{"no session deadline", consumer, func(h *host, _ *group) { delete(h.shard.deadlines, TimerKey{TimerSession, "g", "a"}) }},
		{"another member holds", consumer, func(h *host, _ *group) {
			currents := h.shard.consumerGroup("g").Currents
			currents["b"] = currents["a"]
		}},
		{"held partitions", consumer, func(h *host, _ *group) { clear(h.shard.consumerGroup("g").Currents["a"].Assigned) }},
		{"above the group epoch", consumer, func(h *host, _ *group) {
			h.shard.consumerGroup("g").TargetEpoch = membership.TargetEpochValue{AssignmentEpoch: 9}
		}},
		{"overlaps another", streams, func(_ *host, g *group) {
			targets := g.hosted().(hostedStreams).Targets
			targets["b"] = targets["a"]
		}},
		{"the holders", streams, func(_ *host, g *group) { clear(g.hosted().(hostedStreams).Currents["a"].Assigned) }},
		{"subscribed topics", share, func(h *host, _ *group) { h.shard.shareGroup("g").Members["a"].SubscribedTopicNames = nil }},
		{"neither running nor scheduled", share, func(h *host, _ *group) { h.shard.shareGroup("g").jobs.running = false }},
	} {
		t.Run(c.want, func(t *testing.T) {
			h := c.build(t)
			c.corrupt(h, h.shard.groups["g"])
			if err := h.brokenInvariant(); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}
