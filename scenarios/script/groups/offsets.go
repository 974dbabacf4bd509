package groups

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// isOffsetsSegment reports whether path is a segment of __consumer_offsets.
func isOffsetsSegment(path string) bool {
	return strings.Contains(path, "/"+oracle.OffsetsTopic+"-") && strings.HasSuffix(path, ".log")
}

// deletedWhileLoading deletes a topic during a slow coordinator load. The topic's committed offsets must still
// be removed. A SyncGroup during the load must get an error after which the Java consumer rejoins.
func deletedWhileLoading(r *harness.Run) {
	r.Set("offsets.topic.num.partitions", "1")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("commit", func(c *script.Client) {
			c.FindCoordinator()
			s.ExpectCode(c.CommitOffset("", -1, 5), nil, "commit")
		})
		s.StopBroker()
		s.Broker.Disk.HoldFor(simdisk.OpRead, 5*time.Second, isOffsetsSegment)
		s.StartBroker()
		s.Client("delete", func(c *script.Client) {
			c.Delete("t")
			c.Sleep(100 * time.Millisecond)
			s.ExpectCode(c.Call(offsetFetch()).ErrorCode, kerr.CoordinatorLoadInProgress, "OffsetFetch during the load")
			c.Expect(as("member", 1).Sync(2, "all"), kerr.NotCoordinator, "SyncGroup during the load")
		})
		s.Broker.Disk.HoldFor(simdisk.OpRead, 0, nil)
		s.Topic("t", 1)
		s.Wait(10 * time.Second)
		s.Client("read", func(c *script.Client) {
			got, code := readOffset(c)
			s.Must(code == 0 && got == -1, checker.OffsetsLinearizable,
				"the offset is %d (%s) in a new topic of the same name, want -1", got, client.CodeName(code))
		})
	})
}

// lateTombstone deletes and recreates a topic while the coordinator cannot write. An OffsetFetch with the new
// topic id must not return the old topic's offset.
func lateTombstone(r *harness.Run) {
	r.Set("offsets.topic.num.partitions", "1")
	r.Set("replica.lag.time.max.ms", "1000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		offsets := s.ReplicatedTopic(oracle.OffsetsTopic, []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		old := s.ReplicatedTopic("t", []int32{1})
		s.ClientAt(4, "commit", func(c *script.Client) {
			c.FindCoordinator()
			req := wire.Commit(10, "g", "", 5, 0)
			req.Topics[0].TopicID = old.ID
			s.ExpectCode(c.CallCoordinator(req).Topics[0].Partitions[0].ErrorCode, nil, "commit")
		})
		s.Kill(5)
		s.AwaitISR(offsets, 1)
		s.DeleteTopic(1, "t")
		again := s.ReplicatedTopic("t", []int32{1})
		s.ClientAt(4, "read by name", func(c *script.Client) {
			got, code := readOffset(c)
			s.Must(code == 0 && got == 5, checker.StepsSucceed,
				"the offset is %d (%s), want 5: its tombstone should not be written yet", got, client.CodeName(code))
		})
		s.ClientAt(4, "read by id", func(c *script.Client) {
			resp := c.Call(&kmsg.OffsetFetchRequest{Version: 10, Groups: []kmsg.OffsetFetchRequestGroup{{
				Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: again.ID, Partitions: []int32{0}}},
			}}})
			got := resp.Groups[0]
			s.ExpectCode(got.ErrorCode, nil, "OffsetFetch")
			o := got.Topics[0].Partitions[0]
			s.Must(o.ErrorCode == 0 && o.Offset == -1, checker.OffsetsLinearizable,
				"the offset is %d (%s) in a new topic of the same name, want -1", o.Offset, client.CodeName(o.ErrorCode))
		})
		s.Start(5)
		s.AwaitISR(offsets, 2)
	})
}

// offsetsRetention checks that offsets expire one retention period after the last member has left, and no
// earlier. Deleting their topic removes them at once.
func offsetsRetention(r *harness.Run) {
	r.Set("offsets.retention.minutes", "1")
	r.Set("offsets.retention.check.interval.ms", "1000")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		var member string
		var generation int32
		s.Client("commit", func(c *script.Client) {

			c.FindCoordinator()
			member, generation = joinGroup(c, "", 30*time.Second)
			s.ExpectCode(c.CommitOffset(member, generation, 5), nil, "commit")
		})
		for range 6 {
			s.Wait(15 * time.Second)
			s.Client("live", func(c *script.Client) {
				s.ExpectCode(sendHeartbeat(c, member, nil, generation), nil, "heartbeat")
			})
		}

		expectOffset(s, 5, "90 s after the commit, in a group with a member and a retention of one minute")
		s.Client("leave", func(c *script.Client) { leaveGroup(c, member) })
		s.Wait(30 * time.Second)
		expectOffset(s, 5, "30 s after the group's last member left, with a retention of one minute")
		s.Wait(40 * time.Second)
		expectOffset(s, -1, "70 s after the group's last member left, with a retention of one minute")
		s.Client("commit without a member id, and delete the topic", func(c *script.Client) {
			s.ExpectCode(c.CommitOffset("", -1, 8), nil, "commit without a member id")
			c.Delete("t")
		})
		s.Topic("t", 1)
		s.Wait(5 * time.Second)
		expectOffset(s, -1, "in a new topic of the same name")
	})
}

// uncommittedOffset checks that a new coordinator does not return a consumer offset whose record it has
// loaded, but which is still above the high watermark of __consumer_offsets (I27).
func uncommittedOffset(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("offsets.topic.num.partitions", "1")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		offsets := s.ReplicatedTopic(oracle.OffsetsTopic, []int32{4, 5, 6})
		s.ReplicatedTopic("t", []int32{1})
		commit := func(offset int64) (code int16) {
			s.ClientAt(4, "commit", func(c *script.Client) {
				c.FindCoordinator()
				c.RetryWhileStale(func() int16 {
					code = c.CommitOffset("", -1, offset)
					return code
				})
			})
			return code
		}
		s.ExpectCode(commit(5), nil, "commit")
		s.Wait(time.Second)
		s.Disconnect(6, 4, 5)
		had := s.LogEnds(offsets)[5]
		s.Must(commit(9) != 0, checker.GroupStateMatchesLog, "a commit is acknowledged before it is replicated; the log end offsets are %v", s.LogEnds(offsets))
		s.Must(s.LogEnds(offsets)[5] > had && s.LogEnds(offsets)[6] == had, checker.StepsSucceed,
			"the log end offsets are %v, want only node 5 above the committed offset %d", s.LogEnds(offsets), had)
		s.Kill(4)
		s.AwaitLeader(offsets, 5)
		s.ClientAt(5, "read", func(c *script.Client) {
			got, code := readOffset(c)
			ends := s.LogEnds(offsets)
			s.Must(code != 0 || got == 5, checker.GroupStateMatchesLog,
				"OffsetFetch returns the uncommitted offset %d (%s); the log end offsets are %v", got, client.CodeName(code), ends)
		})
		s.Reconnect()
		s.Start(4)
		s.Until("all records are committed", time.Minute, func() bool { return replicasEqual(s, offsets) })
		s.ClientAt(5, "read", func(c *script.Client) {
			got := committedOffset(c)
			s.Must(got == 9, checker.GroupStateMatchesLog, "the offset is %d, want the committed offset 9", got)
		})
	})
}

// recreatedOffsets deletes and recreates __consumer_offsets while its leader is disconnected from the metadata.
// When the broker learns of both changes at once, it must serve the new, empty topic (I32).
func recreatedOffsets(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "60000")
	r.Set("offsets.topic.num.partitions", "1")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		offsets := s.ReplicatedTopic(oracle.OffsetsTopic, []int32{4, 5})
		s.ReplicatedTopic("t", []int32{1})
		commit := func(offset int64) {
			s.ClientAt(4, "commit", func(c *script.Client) {
				c.FindCoordinator()
				code := int16(0)
				c.Retry(100, 100*time.Millisecond, func() bool {
					code = c.CommitOffset("", -1, offset)
					// Retry after these two errors, which mean that the broker's metadata still lags.
					return code != kerr.NotCoordinator.Code && code != kerr.UnknownTopicOrPartition.Code
				})
				s.ExpectCode(code, nil, "commit")
			})
		}
		commit(5)
		s.Disconnect(4, 1, 2, 3)
		s.DeleteTopic(5, oracle.OffsetsTopic)
		again := s.Create(&client.Topic{Name: oracle.OffsetsTopic, Partitions: 1, Replication: 2, Assignment: offsets.Assignment})
		s.Reconnect()
		s.AwaitISR(again, 2)
		s.ClientAt(4, "read", func(c *script.Client) {
			got, code := readOffset(c)
			for i := 0; i < 100 && got != -1; i++ { // retry, because the broker serves the old offset until its metadata has caught up
				c.Sleep(100 * time.Millisecond)
				got, code = readOffset(c)
			}
			s.Must(code == 0, checker.Liveness, "the group has no coordinator after __consumer_offsets was created again: %s", client.CodeName(code))
			s.Must(got == -1, checker.FilesMatchTopicID, "the offset is %d after __consumer_offsets was created again, want -1", got)
		})
		commit(9)
		s.ClientAt(4, "read", func(c *script.Client) {
			got := committedOffset(c)
			s.Must(got == 9, checker.OffsetsLinearizable, "the offset is %d, want the committed offset 9", got)
		})
	})
}

// expectOffset checks the committed offset on the first node.
func expectOffset(s *script.Script, want int64, when string) {
	s.Client("look", func(c *script.Client) {
		got := committedOffset(c)
		s.Must(got == want, checker.OffsetsLinearizable, "the offset is %d, want %d, %s", got, want, when)
	})
}

// offsetFetch returns a request for the committed offset of topic "t".
func offsetFetch() *kmsg.OffsetFetchRequest { return wire.OffsetFetch(5, "g", "t", 0, false) }

// readOffset returns the committed offset and error code from a coordinator. It retries while the coordinator
// is loading.
func readOffset(c *script.Client) (offset int64, code int16) {
	for range 100 {
		r := c.Call(offsetFetch())
		switch kerr.ErrorForCode(r.ErrorCode) {
		case nil:
			return r.Topics[0].Partitions[0].Offset, r.Topics[0].Partitions[0].ErrorCode
		case kerr.CoordinatorLoadInProgress, kerr.NotCoordinator:
			c.Sleep(100 * time.Millisecond)
		default:
			return -1, r.ErrorCode
		}
	}
	return -1, kerr.NotCoordinator.Code
}

// replicasEqual reports whether all replicas of a topic are in sync and equal.
func replicasEqual(s *script.Script, topic *client.Topic) bool {
	p := s.Partition(topic)
	return len(p.ISR) == len(p.Replicas) && s.Monitor.Replicas.Differ(p) == ""
}

// committedAnew checks that deleting a topic removes its offsets, but not those committed later for a new
// topic of the same name.
func committedAnew(r *harness.Run) {
	r.Set("offsets.retention.check.interval.ms", "20000")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("commit, and delete the topic", func(c *script.Client) {
			c.FindCoordinator()
			s.ExpectCode(c.CommitOffset("", -1, 5), nil, "commit")
			c.Delete("t")
		})
		s.Topic("t", 1)
		s.Wait(2 * time.Second)

		expectOffset(s, -1, "in a new topic of the same name")
		s.Client("commit anew", func(c *script.Client) {
			s.ExpectCode(c.CommitOffset("", -1, 7), nil, "commit anew")
		})
		expectOffset(s, 7, "after a commit for the new topic")
		s.Wait(45 * time.Second)
		expectOffset(s, 7, "after two more checks for offsets of deleted topics")
	})
}
