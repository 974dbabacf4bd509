package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// fakeBroker is a registered broker without a process. The script sends its heartbeats.
type fakeBroker struct {
	s     *script.Script
	id    int32
	epoch int64
}

// register registers a fake broker, which starts fenced.
func register(s *script.Script, id int32) *fakeBroker {
	b := &fakeBroker{s: s, id: id}
	s.CallController("register", func(c *script.Client) { b.epoch = c.Succeed(registration(id)).BrokerEpoch })
	return b
}

// registration returns a fake broker's registration request.
func registration(id int32) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version = 4
	req.BrokerID = id
	req.ClusterID = harness.ClusterID
	req.PreviousBrokerEpoch = -1
	req.IncarnationID[0], req.IncarnationID[15] = 1, byte(id)
	req.LogDirs = [][16]byte{{0: 2, 15: byte(id)}}
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "nowhere", Port: 9092}}
	for _, f := range meta.SupportedFeatures().WithMirrors() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return req
}

// heartbeat reports that the broker has read the metadata up to an offset, and returns whether it is fenced.
func (b *fakeBroker) heartbeat(offset int64) (fenced bool) {
	b.s.CallController("heartbeat", func(c *script.Client) { fenced = c.Succeed(heartbeatRequest(b.id, b.epoch, offset)).IsFenced })
	return fenced
}

func heartbeatRequest(id int32, epoch, offset int64) *kmsg.BrokerHeartbeatRequest {
	return &kmsg.BrokerHeartbeatRequest{Version: 1, BrokerID: id, BrokerEpoch: epoch, CurrentMetadataOffset: offset}
}

// laggingBrokers checks that the controller waits for brokers with stale metadata. A broker is unfenced only
// after reading its own registration. A controlled shutdown completes only after all other brokers know the
// new leaders.
func laggingBrokers(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "9000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("lagging", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		late := register(s, 77)
		s.Must(late.heartbeat(-1), checker.MetadataMatchesLog, "a broker that has read no metadata is unfenced")
		s.Must(late.heartbeat(late.epoch-1), checker.MetadataMatchesLog, "a broker that has not read its own registration is unfenced")
		s.Must(!late.heartbeat(late.epoch), checker.Liveness, "a broker that has read its registration stays fenced")
		inc := s.Node(4).Incarnation()
		s.Node(4).Stop()
		s.Until("leadership moves", 20*time.Second, func() bool { return s.Partition(topic).Leader != 4 })
		s.Wait(2 * time.Second)
		ended, _ := inc.Ended()
		s.Must(!ended, checker.ShutdownMovesLeaders, "the controlled shutdown ended before all brokers had learned of the new leaders")
		late.heartbeat(1 << 40)
		s.AwaitStop(4, inc)
		s.Produce(s.Partition(topic).Leader, topic, -1, 10, nil)
		s.Start(4)
		s.AwaitEqualLogs(topic, 20)
	})
}

// shutdownOfTwoControllers changes the controller during a controlled shutdown. The new controller must also
// wait until all brokers know the new leaders.
func shutdownOfTwoControllers(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "9000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("handed", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		late := register(s, 77)
		late.heartbeat(late.epoch)
		inc := s.Node(4).Incarnation()
		s.Node(4).Stop()
		s.Until("leadership moves", 20*time.Second, func() bool { return s.Partition(topic).Leader != 4 })
		old := s.Cluster.Controller()
		s.MoveController(old, nil)
		s.Wait(4 * time.Second)
		ended, _ := inc.Ended()
		s.Must(!ended, checker.ShutdownMovesLeaders, "the controlled shutdown ended before all brokers had learned of the new leaders")
		late.heartbeat(1 << 40)
		s.AwaitStop(4, inc)
		s.Start(4)
		s.AwaitEqualLogs(topic, 10)
	})
}

// registrations checks the rules of KIP-631. A live broker's id cannot be taken over, and requests from the
// broker's previous process are rejected. A silent broker is fenced when its session expires, and an
// unregistered broker is in no ISR.
func registrations(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("registered", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 10, nil)
		b := s.Monitor.Quorum.State.Broker(4)
		s.CallController("register", func(c *script.Client) {
			registers := func(id int32, cluster string, want *kerr.Error, what string) {
				req := registration(id)
				req.ClusterID = cluster
				c.Expect(req, want, what)
			}
			registers(4, harness.ClusterID, kerr.DuplicateBrokerRegistration, "a duplicate registration of broker 4")
			registers(77, "another", kerr.InconsistentClusterID, "a broker of another cluster")
			beats := func(id int32, epoch int64, want *kerr.Error, what string) {
				req := heartbeatRequest(id, epoch, 1<<40)
				req.WantFence = true
				c.Expect(req, want, what)
			}
			beats(4, b.Epoch-1, kerr.StaleBrokerEpoch, "a heartbeat of broker 4 with a stale broker epoch")
			beats(77, 0, kerr.BrokerIDNotRegistered, "a heartbeat of an unregistered broker")
			ids := kmsg.NewPtrAllocateProducerIDsRequest()
			ids.BrokerID, ids.BrokerEpoch = 4, b.Epoch-1
			c.Expect(ids, kerr.StaleBrokerEpoch, "AllocateProducerIds for broker 4 with a stale broker epoch")
		})
		p := s.Partition(topic)
		s.Must(p.Leader == 4 && p.LeaderEpoch == 0 && len(p.ISR) == 3, checker.ValidISR, "a refused request changed the partition: %+v", p)
		expectSessionExpiry(s, register(s, 78))
		s.Kill(6)
		unregister(s, 6)
		p = s.Partition(topic)
		s.Must(s.Monitor.Quorum.State.Broker(6) == nil, checker.ValidISR, "broker 6 is still registered after UnregisterBroker")
		s.Must(len(p.ISR) == 2, checker.ValidISR, "broker 6 was unregistered, but the ISR is %v", p.ISR)
		s.Start(6)
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 10)
	})
}

// unregister has the controller forget a broker.
func unregister(s *script.Script, id int32) {
	s.CallController("unregister", func(c *script.Client) { c.Succeed(&kmsg.UnregisterBrokerRequest{BrokerID: id}) })
}

// killedStopping checks that a broker killed during controlled shutdown can register again before its old
// session expires.
func killedStopping(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("stopping", []int32{5, 4, 6})
		s.Produce(5, topic, -1, 10, nil)
		req := heartbeatRequest(5, s.BrokerEpochs(5)[0], -1)
		req.WantShutdown = true
		s.CallController("heartbeat", func(c *script.Client) { c.Succeed(req) })
		s.Kill(5)
		s.Until("another leads", 10*time.Second, func() bool { return s.Partition(topic).Leader == 4 })
		s.Launch(5)
		s.Must(s.Within(15*time.Second, s.Node(5).Ready), checker.Liveness,
			"broker 5 was killed during its controlled shutdown, and cannot register until its old session expires")
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 10)
	})
}

// expectSessionExpiry checks that one heartbeat unfences a broker for one session (1.5 s) and no longer.
func expectSessionExpiry(s *script.Script, b *fakeBroker) {
	s.Must(!b.heartbeat(1<<40), checker.Liveness, "a broker that has read all metadata stays fenced")
	fenced := func() bool {
		s.Monitor.Refresh()
		known := s.Monitor.Quorum.State.Broker(b.id)
		return known != nil && known.Fenced
	}
	s.Wait(1200 * time.Millisecond)
	s.Must(!fenced(), checker.ShutdownMovesLeaders, "a broker is fenced 1.2 s after its last heartbeat, with a session timeout of 1.5 s")
	s.Until("the broker is fenced", time.Second, fenced)
}
