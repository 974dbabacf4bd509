package harness

// A partition can wait for a node that stays down, if another replica has crashed too early. This file notices the cases that
// docs/durability.md leaves to an operator, and follows "Partitions without a leader" of docs/cluster.md.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// KillForGood ends a node of a steady cluster, which then never returns. It counts as the damaged node. KillForGood
// calls replaced once other nodes have taken over all its work.
func (b *BlackBox) KillForGood(s *Server, power bool, replaced func()) {
	b.r.NoteFault(s.Name, "dies for good")
	b.r.CountFault("dead-node", true)
	s.Crash(power)
	b.Damage(s)
	b.dead = s
	b.crashedEarly = map[string]bool{}
	s.Gone = true
	b.bornOnDead = map[string]bool{}
	var watch func()
	watch = func() {
		b.noteNewPartitions(b.partitions())
		electable := slices.ContainsFunc(b.partitions(), func(p *cluster.Partition) bool { return p.Member(s.ID) })
		registration := b.Image.Broker(s.ID)
		getsNewPartitions := registration != nil && !registration.Fenced
		if b.controller == s || electable || getsNewPartitions {
			b.r.World.Sched.At(b.r.World.Now().Add(100*time.Millisecond), watch)
		} else if !b.r.Stopping {
			replaced()
		}
	}
	watch()
}

// noteNewPartitions records whether each partition that it sees for the first time has no eligible replica but the dead node. As in
// Kafka, the first ISR has the brokers that are neither fenced nor stopping, and the dead node is fenced only when its session ends.
func (b *BlackBox) noteNewPartitions(all []*cluster.Partition) {
	for _, p := range all {
		if _, seen := b.bornOnDead[p.Name()]; !seen {
			b.bornOnDead[p.Name()] = slices.Equal(slices.Concat(p.ISR, p.ELR), []int32{b.dead.ID})
		}
	}
}

// noteEarlyCrash records the partitions of s for which the dead node is still eligible, as s ends uncleanly.
func (b *BlackBox) noteEarlyCrash(s *Server) {
	if b.dead == nil {
		return
	}
	for _, p := range b.partitions() {
		if p.Member(b.dead.ID) && slices.Contains(p.Replicas, s.ID) {
			b.crashedEarly[p.Name()] = true
		}
	}
}

// mayWaitForDead reports whether the contract lets a partition stay offline until an operator acts. Any other partition
// must get a leader by itself.
func (b *BlackBox) mayWaitForDead(p *cluster.Partition) bool {
	name := p.Name()
	return p.Leader < 0 && slices.Contains(p.Replicas, b.dead.ID) && (b.crashedEarly[name] || b.withoutLog[name] || b.bornOnDead[name])
}

// operatorPatience is how long the operator watches the running nodes before a decision. They report their logs and
// their conflicts meanwhile.
const operatorPatience = 10 * time.Second

// electWithoutDead elects leaders for the partitions that wait for the dead node. All other nodes must be ready. They have
// lost no data, so the longest of their logs has every acknowledged record, and no loss is excused.
func (b *BlackBox) electWithoutDead() bool {
	r := b.r
	isBornOnDead := func(p *cluster.Partition) bool { return b.bornOnDead[p.Name()] }
	if b.dead == nil || (len(b.crashedEarly)+len(b.withoutLog) == 0 && !slices.ContainsFunc(b.partitions(), isBornOnDead)) {
		return true
	}
	r.World.Run(r.withRestarts(func() bool { return r.Aborted() || len(r.Cluster.UnderReplicated()) == 0 }), operatorPatience)

	for _, p := range b.partitions() {
		if r.Aborted() || !b.mayWaitForDead(p) {
			continue
		}
		if b.crashedEarly[p.Name()] {
			r.World.Probe("operator-elected-after-early-crash")
		} else {
			r.World.Probe("operator-elected-without-log")
		}
		r.NoteFault("", "an operator asks for an unclean election of %s", p.Name())
		b.Inspector.AskedUnclean(p.Topic)
		if !r.Do("unclean election", time.Minute, func(t *task.T, e *client.Env) { b.elect(t, e, p) }) {
			return false
		}
	}
	return true
}

// elect asks for an unclean election until the partition has a leader.
func (b *BlackBox) elect(t *task.T, e *client.Env, p *cluster.Partition) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version = 2
	req.ElectionType = 1 // unclean
	req.TimeoutMillis = 1000
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Index}}}
	via := b.r.BrokerNodes[slices.IndexFunc(b.r.BrokerNodes, func(s *Server) bool { return !s.Gone })]
	for ; p != nil && p.Leader < 0; p = b.r.Cluster.Partition(p.Name()) {
		until := t.Now().Add(2 * time.Second)
		if conn, err := client.Dial(t, e.Net, via.Addr(), "operator", until); err == nil {
			_, _ = conn.Call(t, req, until) // the metadata shows the outcome
			conn.Close()
		}
		t.Sleep(t.Now().Add(100 * time.Millisecond))
	}
}
