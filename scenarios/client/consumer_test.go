package client

import (
	"math/rand/v2"
	"testing"
)

// A consumer may learn of a new leader after it has chosen a broker, and then fetch from the old leader with
// the new epoch. That response must be recorded as a follower's. Otherwise the checks could see the leader's
// high watermark go backwards within one epoch, because the new leader's may be lower while its ISR is too
// small.
func TestAnOldLeaderRespondsAsAFollowerInTheNextEpoch(t *testing.T) {
	topic := &Topic{Name: "t", Partitions: 1}
	routes := &Routes{topics: []*Topic{topic}, brokers: []brokerAddr{{1, "a"}, {2, "b"}}, leaders: map[string]leaderAndEpoch{"t-0": {1, 4}}}
	c := &Consumer{Env: Env{Routes: routes, Rand: rand.New(rand.NewPCG(1, 1))}, Version: 12}
	old := c.source("a")
	p := &position{Topic: topic, from: old, sent: -1, ledIn: noEpoch}
	c.positions = []*position{p}
	c.request(old)
	if p.ledIn != 4 || c.epochOf(p) != 4 {
		t.Errorf("who is asked leads in epoch 4: %+v", p)
	}
	old.sessionID, old.epoch = 7, 1 // makes the next fetch incremental
	routes.brokers = routes.brokers[1:]
	if req := c.request(old); p.ledIn != 4 || c.epochOf(p) != 4 || len(req.Topics) != 0 {
		t.Errorf("the session has it, and the same one leads, though the controller has fenced it: %+v, %+v", p, req.Topics)
	}
	routes.leaders["t-0"] = leaderAndEpoch{2, 5}
	if req := c.request(old); p.ledIn != 4 || c.epochOf(p) != 5 || len(req.Topics) != 1 {
		t.Errorf("another leads in epoch 5: %+v, %+v", p, req.Topics)
	}
	c.choose(nil)
	c.request(p.from)
	if p.from.Addr != "b" || p.ledIn != 5 || c.epochOf(p) != 5 {
		t.Errorf("the leader of epoch 5 is asked: %+v", p)
	}
}

func TestAReplacedLeaderCannotContradictWhatItsSuccessorHasServed(t *testing.T) {
	for epoch, truncates := range map[int32]bool{12: false, 13: true} { //order: each by itself
		r := NewRecorder()
		c := &Consumer{Env: Env{Rec: r}}
		p := &position{log: r.Log("t", [16]byte{1}, 0), next: 12, servedIn: 13}
		c.applyEpochEnd(p, epoch, 0, 9)
		if _, _, _, v := r.Take(); v.OK() == truncates || (p.next == 9) != truncates {
			t.Errorf("the leader of epoch %d: position %d, violations %v", epoch, p.next, v.Violations)
		}
	}
}
