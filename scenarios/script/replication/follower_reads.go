package replication

import (
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// closestReplica checks KIP-392. The leader redirects a client to the replica in the client's rack. That
// replica serves records up to its own high watermark.
func closestReplica(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "6000")
	r.Set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("close", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Wait(2 * time.Second)
		ask := func(id int32, offset int64) (got script.Fetched) {
			s.ClientAt(id, "fetch", func(c *script.Client) {
				c.Plain.Routes.Rack = s.Node(5).Rack

				got = c.Read(topic, offset)
			})
			return got
		}
		got := ask(4, 0)
		redirected := got.PreferredReadReplica == 5 && len(got.Batches) == 0
		s.Must(redirected, checker.FollowersServeReads, "the leader returns the preferred read replica %d and %d batches, want replica 5 and none",
			got.PreferredReadReplica, len(got.Batches))
		got = ask(5, 0)
		served := got.HighWatermark == 10 && len(got.Batches) == 10
		s.Must(served, checker.FollowersServeReads, "the follower returns the high watermark %d and %d batches, want 10 and 10",
			got.HighWatermark, len(got.Batches))
		// No consumer is redirected to a replica that lacks the offset or is out of sync.
		s.Disconnect(5, 4)
		s.Produce(4, topic, 1, 5, nil)
		got = ask(4, 12)
		s.Must(got.PreferredReadReplica < 0, checker.FollowersServeReads,
			"a fetch from offset 12 is redirected to replica %d, which ends at %d", got.PreferredReadReplica, s.LogEnds(topic)[5])
		s.AwaitISR(topic, 2)
		got = ask(4, 0)
		s.Must(got.PreferredReadReplica < 0 && len(got.Batches) == 15, checker.FollowersServeReads,
			"the leader returns the preferred read replica %d with the ISR %v and %d batches, want no redirect and 15 batches",
			got.PreferredReadReplica, s.Partition(topic).ISR, len(got.Batches))
		session, preferred := fetchInSession(s, topic, 0, 0)
		s.Must(session != 0 && preferred < 0, checker.FollowersServeReads,
			"the fetch returns session %d and the preferred read replica %d, want a session and no redirect", session, preferred)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 15)
		s.Retry(20, 500*time.Millisecond, func() bool {
			got = ask(4, 0)
			return got.PreferredReadReplica == 5
		})
		s.Must(got.PreferredReadReplica == 5, checker.FollowersServeReads, "replica 5 is in sync again, but the preferred read replica is %d",
			got.PreferredReadReplica)
		_, preferred = fetchInSession(s, topic, session, 1)
		s.Must(preferred == 5, checker.FollowersServeReads, "replica 5 is in sync again, but the session's preferred read replica is %d", preferred)
	})
}

// fetchInSession sends one request of a fetch session to node 4, from a client in node 5's rack. It returns
// the session id and the preferred read replica, or -1 for none.
func fetchInSession(s *script.Script, topic *client.Topic, session, epoch int32) (id, preferred int32) {
	preferred = -1
	s.ClientAt(4, "fetch in a session", func(c *script.Client) {
		c.Plain.Routes.Rack = s.Node(5).Rack
		req := c.WideFetch(topic, 1, 0)
		req.SessionID, req.SessionEpoch = session, epoch
		if epoch > 0 {
			req.Topics = nil
		}
		r := c.Succeed(req)
		id = r.SessionID
		if len(r.Topics) > 0 {
			preferred = r.Topics[0].Partitions[0].PreferredReadReplica
		}
	})
	return id, preferred
}

// uncommittedTail checks that a follower never serves uncommitted records, whether it lags or is disconnected
// (KAFKA-14704, KIP-392).
func uncommittedTail(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("tail", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4)
		s.Produce(4, topic, 1, 5, nil)
		s.AwaitLogEnd(5, topic, 15)
		s.Wait(time.Second)
		for _, id := range []int32{4, 5} {
			hw, n := s.HighWatermark(id, topic, 0)
			s.Must(hw == 10 && n == 10, checker.ReadRecordsStay, "node %d returns the high watermark %d and %d records, but 10 are committed", id, hw, n)
		}
		// Node 6 becomes the leader and commits past the log ends of the other replicas. Meanwhile a consumer waits at
		// the old leader, node 4. When node 4 learns the new high watermark, it must not serve its own five
		// uncommitted records.
		s.Disconnect(4, 1, 2, 3, 5)
		s.Kill(5)
		s.AwaitLeader(topic, 6)
		s.Produce(6, topic, -1, 8, nil)
		over := false
		epoch := s.Partition(topic).LeaderEpoch
		s.Background(s.Node(4).Addr(), "wait", time.Minute, func(c *script.Client) {
			for !over {
				got := c.Await(topic, 0, 10, 2*time.Second)
				if got.ErrorCode != 0 {
					c.Sleep(5 * time.Millisecond)
					continue
				}
				for _, b := range got.Batches {
					s.Must(b.Epoch >= epoch, checker.ReadRecordsStay,
						"a consumer of node 4 read offset %d of epoch %d, which was never committed", b.Base, b.Epoch)
				}
			}
		})
		s.Reconnect()
		s.Start(5)
		s.AwaitEqualLogs(topic, 18)
		over = true
	})
}
