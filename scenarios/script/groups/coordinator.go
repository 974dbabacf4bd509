package groups

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// overtakenCoordinator raises the leader epoch while a coordinator is blocked on its disk with writes queued.
// The same broker loads a new coordinator. The old one must stop appending, because the new one would miss
// those records.
func overtakenCoordinator(r *harness.Run) {
	r.Set("offsets.topic.num.partitions", "1")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		offsets := s.ReplicatedTopic(oracle.OffsetsTopic, []int32{4, 5, 6}, [2]string{"flush.messages", "2"})
		s.ReplicatedTopic("t", []int32{1})
		s.ReplicatedTopic("v", []int32{1})
		s.Create(&client.Topic{Name: "u", Partitions: 3, Replication: 1, Assignment: [][]int32{{1}, {1}, {1}}})
		commit := func(what, topic string, partitions ...int32) *script.Pending {
			return s.Background(s.Node(4).Addr(), what, time.Minute, func(c *script.Client) {
				s.Rec.Note(0, "%s returns %s", what, client.CodeName(commitOf(c, 9, topic, partitions...)))
			})
		}
		s.ClientAt(4, "commit", func(c *script.Client) {
			c.FindCoordinator()
			c.RetryWhileStale(func() int16 { return commitOf(c, 5, "t", 0) })
			s.ExpectCode(commitOf(c, 5, "v", 0), nil, "commit")
		})
		s.Wait(time.Second)

		s.Node(4).Disk.HoldFor(simdisk.OpSync, 4*time.Second, isOffsetsSegment)
		commit("the first commit", "u", 0, 1, 2)
		s.Wait(time.Second)
		s.ClientAt(1, "delete", func(c *script.Client) {
			for _, name := range []string{"u", "v"} { // the tombstones for v are written after those for u are synced
				c.Delete(name)
			}
		})
		second := commit("the second commit", "t", 0)
		had := s.LogEnds(offsets)[4]
		s.Until("the deletion is written", 20*time.Second, func() bool { return s.LogEnds(offsets)[4] > had })
		nextEpoch(s, offsets, 4, 5)
		s.Wait(time.Second) // let the broker learn of the new epoch
		end := int64(0)
		s.ClientAt(4, "read", func(c *script.Client) {
			got, code := readOffset(c)
			s.Must(code == 0 && got == 5, checker.GroupStateMatchesLog, "OffsetFetch returns offset %d (%s), want the committed offset 5",
				got, client.CodeName(code))
			end = s.LogEnds(offsets)[4]
		})
		s.Must(!second.Done, checker.StepsSucceed, "the second commit is answered before the next coordinator has loaded")
		s.Until("the second commit is answered", 30*time.Second, second.Finished)
		s.Wait(5 * time.Second)
		ends := s.LogEnds(offsets)
		s.Must(ends[4] == end, checker.GroupStateMatchesLog, "a coordinator loaded the log up to offset %d, but one from an earlier epoch then wrote up to %d",
			end, ends[4])
		s.Node(4).Disk.HoldFor(simdisk.OpSync, 0, nil)
	})
}

// nextEpoch removes replicas of a topic that node 4 leads, which raises its leader epoch.
func nextEpoch(s *script.Script, topic *client.Topic, replicas ...int32) {
	epoch := s.Partition(topic).LeaderEpoch
	s.ReassignAt(1, topic, replicas, nil)
	s.Until("the next leader epoch begins", 10*time.Second, func() bool {
		p := s.Partition(topic)
		return p.LeaderEpoch > epoch && p.Leader == 4 && slices.Equal(p.Replicas, replicas)
	})
}

// coordinatorsDisk fails a coordinator's disk while it writes the tombstones for a deleted topic's offsets.
// Queued requests must get a response, and the broker must still be able to stop.
func coordinatorsDisk(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	r.Set("offsets.topic.num.partitions", "1")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Topic("u", 2) // a new log goes to the directory with the fewest partitions; "u" steers __consumer_offsets to the second
		s.Client("find", func(c *script.Client) {
			c.FindCoordinator()
			readOffset(c)
		})
		dir, _, _ := script.LocateReplica(s.ServerOn(s.Broker), oracle.OffsetsTopic+"-0")
		s.Must(dir == script.TwoDirs[1], checker.StepsSucceed, "the coordinator's log is in the wrong directory, %q", dir)
		s.Broker.Disk.HoldFor(simdisk.OpWrite, 4*time.Second, isOffsetsSegment)
		answered := 0
		commit := func(topic string, partitions ...int32) {
			s.Background(s.Node(1).Addr(), "commit", 50*time.Second, func(c *script.Client) {
				commitOf(c, 5, topic, partitions...)
				answered++
			})
			s.Wait(500 * time.Millisecond)
		}
		commit("u", 0, 1)
		s.Client("delete", func(c *script.Client) { c.Delete("u") })
		commit("t", 0)
		commit("t", 0)
		before := 1 // the number of writes to let pass before the fault: the first commit's, unless it is on disk already
		s.Broker.Disk.Walk(func(path string, size int64) {
			if isOffsetsSegment(path) && size > 0 {
				before = 0
			}
		})
		in := s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: isOffsetsSegment, Skip: before})
		s.Must(answered == 0, checker.StepsSucceed, "the commit does not wait for the disk")
		s.Wait(8 * time.Second)
		s.Must(in.Fired && answered == 3, checker.Liveness, "%d of three commits are answered after the disk has failed", answered)
		s.Broker.Disk.HoldFor(simdisk.OpWrite, 0, nil)
		s.StopBroker()
	})
}

// longTexts checks that long strings do not harm a coordinator. A group id too long for a record must be
// rejected, and the longest client id must still yield a valid member id. The coordinator must be able to load
// a group with the longest id, which takes several reads of its log, and to delete that group's offsets.
func longTexts(r *harness.Run) {
	r.Set("offsets.topic.num.partitions", "1")
	r.Set("group.initial.rebalance.delay.ms", "0")
	const most = 1<<15 - 1
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 40)
		s.Client("join a group whose id is too long for a record", func(c *script.Client) {
			req := joinRequest(10*time.Second, 10*time.Second)
			req.Version = 6
			req.Group = strings.Repeat("g", most+1)
			_, err := c.Try(req)
			s.Must(err != nil, checker.KafkaErrorCodes, "a group id of %d bytes is accepted", most+1)
		})
		s.Client("join as a client with a long name", func(c *script.Client) {
			c.FindCoordinator()
			c.Another(strings.Repeat("c", most), func(c *script.Client) {
				req := joinRequest(10*time.Second, 10*time.Second)
				req.Version = 5
				resp := c.CallCoordinator(req)
				s.ExpectCode(resp.ErrorCode, kerr.MemberIDRequired, "join")
				member, generation := joinGroup(c, resp.MemberID, 10*time.Second)
				s.ExpectCode(c.CommitOffset(member, generation, 5), nil, "commit")
			})
		})
		id := strings.Repeat("g", most)
		s.Client("commit many offsets in a group with a long id", func(c *script.Client) {
			for from := int32(0); from < 40; from += 20 {
				var partitions []int32
				for i := range int32(20) {
					partitions = append(partitions, from+i)
				}
				c.Succeed(wire.Commit(7, id, "t", 5, partitions...))
			}
		})
		stored := func(want int64, invariant, when string) {
			s.Client("read", func(c *script.Client) {
				req := offsetFetch()
				req.Group = id
				req.Topics[0].Partitions = []int32{0, 39}
				for _, got := range c.CallCoordinator(req).Topics[0].Partitions {
					s.Must(got.Offset == want, invariant, "the offset of partition %d is %d, want %d, %s", got.Partition, got.Offset, want, when)
				}
			})
		}
		s.CrashAndRestart(false)
		stored(5, checker.GroupStateMatchesLog, "when the coordinator has loaded more than a MiB")
		s.Client("delete", func(c *script.Client) { c.Delete("t") })
		s.Wait(5 * time.Second)
		s.Topic("t", 40)
		stored(-1, checker.OffsetsLinearizable, "in a new topic of the same name")
	})
}

// commitOf commits the same offset for each of the given partitions in group "g", and returns the error code.
func commitOf(c *script.Client, offset int64, topic string, partitions ...int32) int16 {
	return c.Code(wire.Commit(7, "g", topic, offset, partitions...))
}

// countedPartitions changes offsets.topic.num.partitions after the topic exists. Groups must still be mapped
// by the actual partition count.
func countedPartitions(r *harness.Run) {
	r.Set("offsets.topic.num.partitions", "2")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Client("commit", func(c *script.Client) {
			c.FindCoordinator()
			s.ExpectCode(c.CommitOffset("", -1, 5), nil, "commit")
		})
		r.Set("offsets.topic.num.partitions", "7") // with 7 partitions, group "g" would map to partition 5
		s.RestartBroker()
		s.Client("read", func(c *script.Client) {
			got, code := readOffset(c)
			s.Must(code == 0 && got == 5, checker.GroupStateMatchesLog, "the offset is %d (%s) after offsets.topic.num.partitions changed, want 5",
				got, client.CodeName(code))
		})
	})
}
