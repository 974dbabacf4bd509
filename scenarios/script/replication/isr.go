package replication

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// steadyStream checks that a follower joins the ISR under continuous writes, although each of its fetches is
// behind the log end.
func steadyStream(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("stream", []int32{4, 5})
		s.Stop(5)
		s.AwaitISR(topic, 1)
		over := false
		rng := s.Rand("stream")
		for range 48 {
			s.Background(s.Node(4).Addr(), "stream", time.Minute, func(c *script.Client) {
				for !over {
					c.Produce(topic, 0, 1, c.Batch(1, 20, 0))
					c.Sleep(time.Duration(rng.Int64N(int64(300 * time.Microsecond))))
				}
			})
		}
		s.Start(5)
		ok := s.Within(time.Second, func() bool { return len(s.Partition(topic).ISR) == 2 })
		over = true
		s.Must(ok, checker.Liveness, "the follower has not joined the ISR %v; the log end offsets are %v", s.Partition(topic).ISR, s.LogEnds(topic))
	})
}

// oldIncarnation checks that a delayed proposal with an old broker epoch does not add the restarted broker to
// the ISR (KIP-903).
func oldIncarnation(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "30000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("old", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(5)
		s.AwaitISR(topic, 1)
		s.Produce(4, topic, -1, 10, nil)
		// The leader learns that node 5 is back, and is then disconnected from the controller.
		s.Disconnect(5, 4)
		s.Start(5)
		s.Wait(time.Second)
		s.Disconnect(4, 1, 2, 3)
		s.Mend(4, 5)
		s.Until("node 5 has caught up", 20*time.Second, func() bool { return s.LogEnds(topic)[5] == 20 })
		s.Wait(time.Second)
		s.Disconnect(5, 4)
		s.Stop(5)
		s.Start(5)
		s.Wait(time.Second)
		s.Mend(4, 1, 2, 3)
		s.Wait(5 * time.Second)
		p := s.Partition(topic)
		s.Must(!slices.Contains(p.ISR, 5), checker.ValidISR, "node 5 is in the ISR %v, but has not fetched since it registered", p.ISR)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 20)
	})
}

// unheardController drops the controller's response to a request that adds a replica to the ISR. Until the
// metadata shows the outcome, the leader must not commit records that this replica lacks.
func unheardController(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "60000")
	r.Set("replica.lag.time.max.ms", "3000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("unheard", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(5, 4)
		s.Produce(4, topic, 1, 1, nil)
		s.AwaitISR(topic, 1) // shrinking the ISR opens the leader's connection to the controller, which the next proposal reuses
		s.Produce(4, topic, -1, 9, nil)
		s.Mend(5, 4)
		// Run until node 5 has caught up, which is just before the leader proposes to add it to the ISR.
		s.World.Run(func() bool { return s.Aborted() || s.LogEnds(topic)[5] == 20 }, 20*time.Second)
		for id := int32(1); id <= 3; id++ {
			s.World.Net.Partition(s.Node(id).Name, s.Node(4).Name) // drop only the controllers' responses
		}
		s.AwaitISR(topic, 2)
		s.Disconnect(5, 4)
		s.Produce(4, topic, -1, 1, kerr.RequestTimedOut)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 21)
	})
}

// deafController drops a request to remove a follower from the ISR. The controller could still elect that
// follower, so the leader must not commit records without it, and must retry the request.
func deafController(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "60000")
	r.Set("replica.lag.time.max.ms", "2000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("deaf", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.AwaitISR(topic, 2)
		s.Disconnect(4, 1, 2, 3, 5)
		s.Produce(4, topic, -1, 1, kerr.RequestTimedOut)
		s.Mend(4, 1, 2, 3)
		s.AwaitISR(topic, 1)
		s.AwaitHighWatermark(4, topic, 11)
		s.Reconnect()
		s.Start(6)
		s.AwaitEqualLogs(topic, 11)
	})
}

// zombieController checks that a controller that was replaced without knowing it cannot shrink an ISR
// (KAFKA-14154).
func zombieController(r *harness.Run) {
	r.Set("controller.quorum.fetch.timeout.ms", "4000")
	r.Set("replica.lag.time.max.ms", "1000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("zombie", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		old := s.ActiveController()
		s.Cut(old.ID, script.OtherVoters(old)...)
		s.Cut(4, 5)
		a := startProduce(s, 4, topic)
		s.Until("the Produce request completes", 30*time.Second, a.Finished)
		// The new controller either removes node 5 from the ISR or elects it leader. Node 5 lacks the record, so the
		// Produce request may succeed only in the first case.
		p := s.Partition(topic)
		s.NoError(a.Err, "produce")
		if a.Code == 0 {
			s.Must(len(p.ISR) == 1, checker.ElectableReplicasComplete,
				"the record was acknowledged while node 5 is in the ISR %v; the log end offsets are %v", p.ISR, s.LogEnds(topic))
		}
		s.Reconnect()
		s.AwaitISR(topic, 2)
	})
}

// behindTheEpoch checks that a follower must reach the start of the leader's epoch to join the ISR
// (KAFKA-7128). Reaching the high watermark is not enough, because a new leader's high watermark may be below
// records that the previous leader committed.
func behindTheEpoch(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("leader.replication.throttled.rate", "0")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		throttled := [2]string{"leader.replication.throttled.replicas", "0:5"}
		topic := s.ReplicatedTopic("behind", []int32{4, 5, 6, 1}, throttled)
		other := s.ReplicatedTopic("other", []int32{5, 6}, throttled)
		s.Produce(4, topic, -1, 19, nil)
		s.Stop(1)
		s.AwaitISR(topic, 3)
		s.Produce(5, other, -1, 10, nil) // node 5 thereby exceeds its replication throttle, so as leader it will send node 1 no records
		s.Produce(4, topic, -1, 1, nil)
		s.Cut(5, 6)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		expectLatestOffset(s, topic)
		s.Start(1)
		s.Wait(2 * time.Second)
		p := s.Partition(topic)
		s.Must(len(p.ISR) == 2, checker.ElectableReplicasComplete,
			"the ISR is %v, want 2 members: the log end offsets are %v, and 20 records are committed", p.ISR, s.LogEnds(topic))
		s.Reconnect()
		s.Start(4)
		s.AwaitEqualLogs(topic, 20)
	})
}

// expectLatestOffset checks that ListOffsets at the new leader, node 5, never returns less than 20, which was
// the previous leader's high watermark (KIP-207).
func expectLatestOffset(s *script.Script, topic *client.Topic) {
	s.ClientAt(5, "ListOffsets", func(c *script.Client) {
		got := c.CallFresh(wire.ListOffsets(7, topic.Name, 0, -1)).Topics[0].Partitions[0]
		valid := got.ErrorCode == kerr.OffsetNotAvailable.Code || got.Offset == 20
		s.Must(valid, checker.HighWatermarkMonotonic, "ListOffsets returns the latest offset %d (code %d), but 20 records are committed",
			got.Offset, got.ErrorCode)
	})
}

// patientLeader checks that a new leader waits the full replica.lag.time.max.ms before it removes a follower
// that has not fetched yet from the ISR.
func patientLeader(r *harness.Run) {
	const lag = 10 * time.Second
	r.Set("replica.lag.time.max.ms", strconv.FormatInt(lag.Milliseconds(), 10))
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("patient", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 5)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		for until := s.World.Now().Add(lag - time.Second); s.World.Now() < until; {
			s.Wait(20 * time.Millisecond)
			p := s.Partition(topic)
			s.Must(len(p.ISR) == 2, checker.ISRFollowsLag, "node 5 has led for less than %v, but the ISR is already %v", lag, p.ISR)
		}
		s.Until("the silent follower leaves the ISR after replica.lag.time.max.ms", 8*time.Second, func() bool { return len(s.Partition(topic).ISR) == 1 })
		s.AwaitISR(topic, 1)
		s.Reconnect()
		s.Start(4)
		s.AwaitEqualLogs(topic, 10)
	})
}

// slowFollower checks that a follower that fetches steadily but too slowly leaves the ISR, and rejoins once it
// has caught up.
func slowFollower(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "2000")
	r.Set("replica.fetch.max.bytes", "1") // each Fetch returns only one batch
	r.Set("replica.fetch.max.in.flight", "2")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("slow", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		cfg := s.World.Net.Config()
		calm := cfg
		cfg.LatencyMinNs, cfg.LatencyMaxNs = int64(20*time.Millisecond), int64(21*time.Millisecond)
		s.World.Net.SetConfig(cfg)
		w := startWriters(s, topic, 6)
		from := s.LogEnds(topic)[5]
		began := s.World.Now()
		s.Until("the follower leaves the ISR", 10*time.Second, func() bool { return len(s.Partition(topic).ISR) == 1 })
		took := s.World.Now().Sub(began)
		s.Must(took >= 2*time.Second, checker.ISRFollowsLag, "the follower left the ISR after %v, but may lag for 2s", took)
		ends := s.LogEnds(topic)
		s.Must(ends[5] > from, checker.StepsSucceed, "the follower is not fetching: its log end offset went from %d to %d", from, ends[5])
		w.enough = true
		s.World.Net.SetConfig(calm)
		s.Until("the producers finish", 10*time.Second, func() bool { return w.writing == 0 })
		s.AwaitEqualLogs(topic, 10+int64(w.written))
	})
}

// writers is a set of clients that each produce one record at a time.
type writers struct {
	enough           bool
	writing, written int
}

// startWriters starts n clients that produce to node 4 with acks=1.
func startWriters(s *script.Script, topic *client.Topic, n int) *writers {
	w := &writers{writing: n}
	for range n {
		s.Background(s.Node(4).Addr(), "write", 20*time.Second, func(c *script.Client) {
			for !w.enough {
				c.Write(topic, 0, 1, c.Batch(1, 20, 0))
				w.written++
			}
			w.writing--
		})
	}
	return w
}
