package quorum

import (
	"time"

	"seedlog/checker"
	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// withDefaultTimeouts runs fn on three nodes that are both brokers and controllers, with fast failover enabled
// and Kafka's default timeouts. It passes the active controller to fn.
func withDefaultTimeouts(r *harness.Run, fn func(s *script.Script, active *harness.Server)) {
	r.Set("fast.failover.enable", "true")
	r.Set("broker.heartbeat.interval.ms", "2000")
	r.Set("broker.session.timeout.ms", "9000")
	r.Set("controller.quorum.election.timeout.ms", "1000")
	r.Set("controller.quorum.fetch.timeout.ms", "2000")
	script.Cluster(r, harness.Shape{Nodes: 3, Voters: 3, ELR: 1}, func(s *script.Script) {
		active := s.AwaitAnyController()
		fn(s, active)
	})
}

// fastFailover makes a partition's leader fail three times. The first leader is killed, and leadership must
// move within 1 s. The second is killed while it is also the active controller, and leadership must move
// within 2 s. The third loses power. That closes no connection, so failover must wait for the broker's session
// to time out.
func fastFailover(r *harness.Run) {
	withDefaultTimeouts(r, func(s *script.Script, active *harness.Server) {
		others := script.OtherVoters(active)
		topic := s.ReplicatedTopic("t", []int32{others[0], active.ID, others[1]})
		failOver := func(fail func(...int32), least, most time.Duration) {
			s.AwaitISR(topic, 3)
			s.Wait(time.Second)
			victim := s.Partition(topic).Leader
			began := s.World.Now()
			fail(victim)
			s.AwaitLeader(topic, script.OtherVoters(s.Node(victim))...)
			s.Produce(s.Partition(topic).Leader, topic, -1, 1, nil)
			took := s.World.Now().Sub(began)
			s.Must(least <= took && took <= most, checker.Liveness, "failover from node %d took %v, want %v to %v", victim, took, least, most)
			s.Start(victim)
		}
		failOver(s.Kill, 0, time.Second)
		failOver(s.Kill, 0, 2*time.Second)
		failOver(s.PowerOff, 6*time.Second, 15*time.Second)
	})
}

// flakyLink breaks the link between the active controller and another node 60 times, by resetting and refusing
// connections. The quorum must hold no election. The other node's broker must be fenced only once: fast
// failover mistakes the first break for its death, and then ignores further breaks for 5 minutes.
func flakyLink(r *harness.Run) {
	withDefaultTimeouts(r, func(s *script.Script, active *harness.Server) {
		s.Wait(time.Second)
		fenced := 0
		r.Observe(func(_ *harness.Server, e event.Event) {
			if e.Name() == controller.BrokerFenced {
				fenced++
			}
		})
		other := s.Node(script.OtherVoters(active)[0])
		net := s.World.Net
		for i := 0; i < 60; i++ {
			net.RefuseFor(active.Name, other.Name, 400*time.Millisecond)
			net.RefuseFor(other.Name, active.Name, 400*time.Millisecond)
			net.ResetAll(active.Name, other.Name)
			expectNoElection(s, time.Second, "one flaky link caused an election")
		}
		s.Must(fenced == 1, checker.Liveness, "the broker was fenced %d times, want once", fenced)
	})
}
