package storage

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

func otherDir(dir string) string {
	if dir == script.TwoDirs[0] {
		return script.TwoDirs[1]
	}
	return script.TwoDirs[0]
}

// moveReplica asks a broker to move its replica of partition 0 to the given log directory.
func moveReplica(c *script.Client, topic *client.Topic, to string) {
	r := c.Succeed(wire.MoveReplica(2, topic.Name, 0, to))
	c.Must(len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1, checker.KafkaErrorCodes, "AlterReplicaLogDirs for one partition returns %+v", r)
}

// movedReplica moves a sole replica between directories under load, with a kill or power loss at a random
// moment. Every synced and acknowledged record must exist exactly once, and the move must resume.
func movedReplica(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	r.Set("log.segment.delete.delay.ms", "1000")
	rng := r.Rand("moved")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"}, [2]string{"internal.segment.bytes", "3000"}, [2]string{"index.interval.bytes", "200"})
		b := s.ServerOn(s.Broker)
		written := int64(0)
		fill := func(n int) {
			s.Fill(topic, n)
			written += int64(2 * n)
		}
		fill(10)
		for range 12 {
			dir, _, _ := script.LocateReplica(b, "t-0")
			s.Client("move", func(c *script.Client) { moveReplica(c, topic, otherDir(dir)) })
			if rng.IntN(2) == 0 {
				fill(1 + rng.IntN(5))
			}
			s.Wait(harness.LogUniform(rng, 100*time.Microsecond, 100*time.Millisecond))
			s.Broker.Disk.SetPower(simdisk.Power{None: 1, Prefix: 1, Holes: 1, SizeAhead: 300, Garbage: 300})
			s.CrashAndRestart(rng.IntN(3) > 0)
			s.Must(s.EndOffset(topic) == written, checker.RecoveryKeepsPrefix,
				"a synced log of %d records ends at %d after a crash during its move", written, s.EndOffset(topic))
			_, _, logs := script.LocateReplica(b, "t-0")
			s.Must(logs == 1, checker.FilesMatchTopicID, "the replica is in %d directories, want 1", logs)
			fill(1 + rng.IntN(5))
		}
		awaitMove(s, b, topic, func() bool { _, copied, _ := script.LocateReplica(b, "t-0"); return !copied })
		dir, _, _ := script.LocateReplica(b, "t-0")
		s.Client("move", func(c *script.Client) { moveReplica(c, topic, otherDir(dir)) })
		awaitMove(s, b, topic, func() bool { now, copied, _ := script.LocateReplica(b, "t-0"); return now == otherDir(dir) && !copied })
		fill(3)
		s.RestartBroker()
		s.Must(s.EndOffset(topic) == written, checker.RecoveryKeepsPrefix, "a log of %d records ends at %d after a clean shutdown", written, s.EndOffset(topic))
		s.Must(s.World.Probes()["move-done"] > 0, checker.StepsSucceed, "nothing moved")
		s.StopAndCheckLogs()
	})
}

// leftoverFolder moves a replica to another log directory, and makes the removal of its old folder fail. It
// then produces more records, and restarts the broker without the new directory. The broker must not serve the
// old folder, which lacks those records.
func leftoverFolder(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.ThreeDirs, ","))
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		b := s.ServerOn(s.Broker)
		from, to := script.ThreeDirs[1], script.ThreeDirs[2]
		move := func(dir string) {
			s.Client("move", func(c *script.Client) { moveReplica(c, topic, dir) })
			s.Wait(5 * time.Second)
		}
		failOnce := func(prefix string) {
			b.Disk.Arm(&simdisk.Injection{Fault: simdisk.NameError, Match: func(path string) bool { return strings.HasPrefix(path, prefix) }})
		}
		s.Fill(topic, 5)
		move(from)
		failOnce(from + "/t-0 to ")
		move(to)
		s.Fill(topic, 5)
		_, _, logs := script.LocateReplica(b, "t-0")
		failOnce(to + "/meta.properties")
		s.Must(logs == 2, checker.StepsSucceed, "the replica has %d folders, want 2", logs)
		s.CrashAndRestart(false)
		s.Wait(5 * time.Second)
		s.Client("read", func(c *script.Client) {
			got := c.Fetch(topic, 0)
			s.Must(got.ErrorCode != 0, checker.AckedRecordsStay, "a log of 20 acknowledged records is served up to offset %d", got.HighWatermark)
		})
		s.CrashAndRestart(false)
		s.Must(s.EndOffset(topic) == 20, checker.AckedRecordsStay, "a log of 20 acknowledged records ends at %d", s.EndOffset(topic))
	})
}

// awaitMove runs the simulation until over() reports that the move of the topic's partition 0 on broker b has
// ended. It fails the scenario if that takes more than 30 seconds.
func awaitMove(s *script.Script, b *harness.Server, topic *client.Topic, over func() bool) {
	dir, copied, logs := script.LocateReplica(b, topic.Name+"-0")
	s.Must(s.World.Run(func() bool { return s.Aborted() || over() }, 30*time.Second) && !s.Aborted(), checker.Liveness,
		"the move of %s-0 does not complete: directory %s, future replica: %v, %d logs", topic.Name, dir, copied, logs)
}

// movedFollower checks truncation of a future replica (KIP-101). An isolated leader copies its unreplicated
// records to another directory. It then learns of its successor, and truncates its log. The future replica
// must be truncated too, and must match the other replicas after the move.
//
// The move is throttled so much that the truncated log grows past its old end before the next batch is copied.
// So comparing end offsets does not reveal the truncation.
func movedFollower(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("replica.fetch.max.bytes", "1")
	r.Set("replica.alter.log.dirs.io.max.bytes.per.second", "125") // throttles the move to about fourteen batches in ten seconds
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("cut", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(4, 1, 2, 3, 5, 6)
		s.Produce(4, topic, 1, 8, nil)
		dir, _, _ := script.LocateReplica(s.Node(4), "cut-0")
		s.ClientAt(4, "move", func(c *script.Client) { moveReplica(c, topic, otherDir(dir)) })
		s.Wait(2 * time.Second)
		_, copied, _ := script.LocateReplica(s.Node(4), "cut-0")
		s.Must(copied, checker.StepsSucceed, "no future replica is created")
		s.AwaitLeader(topic, 5, 6)
		s.Produce(s.Partition(topic).Leader, topic, -1, 12, nil)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 22)
		s.Until("the replica has moved", 2*time.Minute, func() bool {
			now, copied, logs := script.LocateReplica(s.Node(4), "cut-0")
			return now == otherDir(dir) && !copied && logs == 1
		})
		s.Produce(s.Partition(topic).Leader, topic, -1, 3, nil)
		s.AwaitEqualLogs(topic, 25)
		s.Must(s.World.Probes()["copy-diverged"] > 0, checker.StepsSucceed, "the future replica was not truncated")
	})
}

// unfinishedMove stops a broker after the controller has recorded a move's target but before the move
// completes. The broker restarts with the source directory removed from log.dirs, and then with it offline.
// Neither the partial copy nor an empty log may become the replica (KIP-858).
func unfinishedMove(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1)
		b := s.ServerOn(s.Broker)
		s.Fill(topic, 5)
		// The broker will restart without the replica's directory, but it cannot start without TwoDirs[0], which holds
		// the metadata log. So first move the replica out of TwoDirs[0].
		if dir, _, _ := script.LocateReplica(b, "t-0"); dir == script.TwoDirs[0] {
			s.Client("move away", func(c *script.Client) { moveReplica(c, topic, script.TwoDirs[1]) })
			awaitMove(s, b, topic, func() bool {
				now, copied, _ := script.LocateReplica(b, "t-0")
				return now == script.TwoDirs[1] && !copied
			})
		}
		isFutureSegment := func(path string) bool { return strings.Contains(path, "-future/") && strings.HasSuffix(path, ".log") }
		s.Broker.Disk.HoldFor(simdisk.OpSync, time.Minute, isFutureSegment)
		s.Client("move", func(c *script.Client) { moveReplica(c, topic, script.TwoDirs[0]) })
		s.Wait(5 * time.Second)
		dir, copied, logs := script.LocateReplica(b, "t-0")
		moving := dir == script.TwoDirs[1] && copied && logs == 1
		s.Must(moving, checker.StepsSucceed, "unexpected state of the move: the log is in %s, future replica: %v", dir, copied)
		s.CrashBroker(false)
		s.Broker.Disk.HoldFor(simdisk.OpSync, 0, nil)
		produce := func(what string, want *kerr.Error) {
			s.Client(what, func(c *script.Client) {
				a := c.Produce(topic, 0, -1, c.Batch(1, 100, 0))
				// Retry, because the broker has just restarted and may not lead the partition yet.
				for i := 0; a.Code == kerr.NotLeaderForPartition.Code && i < 100; i++ {
					c.Sleep(50 * time.Millisecond)
					a = c.Produce(topic, 0, -1, c.Batch(1, 100, 0))
				}

				s.ExpectCode(a.Code, want, what)
				s.Must(a.Code != 0 || a.Base == 10, checker.AckedRecordsStay, "the next record gets offset %d, but 10 records were acknowledged", a.Base)
			})
		}
		b.Settings["log.dirs"] = script.TwoDirs[0]
		for range 2 { // by the second start, the controller has recorded the replica as lost
			s.StartBroker()
			produce("without the directory", kerr.KafkaStorageError)
			s.Wait(time.Second)
			s.CrashBroker(false)
		}
		delete(b.Settings, "log.dirs")
		in := s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.ReadError, Match: func(path string) bool {
			return path == script.TwoDirs[1]+"/meta.properties"
		}})
		s.StartBroker()
		produce("with the directory offline", kerr.KafkaStorageError)
		s.Must(in.Fired, checker.StepsSucceed, "the read fault in %s did not fire", script.TwoDirs[1])
		s.CrashAndRestart(false)
		produce("with the directory", nil)
		awaitMove(s, b, topic, func() bool {
			now, copied, _ := script.LocateReplica(b, "t-0")
			return now == script.TwoDirs[0] && !copied
		})
		s.Must(s.EndOffset(topic) == 11, checker.AckedRecordsStay, "a log of 11 records ends at %d after its move", s.EndOffset(topic))
	})
}

// sentOn redirects a moving replica to a third directory, where it must end up (KIP-113).
func sentOn(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.ThreeDirs, ","))
	r.Set("replica.fetch.max.bytes", "1")
	r.Set("replica.alter.log.dirs.io.max.bytes.per.second", "200") // the copy takes several seconds, despite the throttle's initial burst
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1)
		b := s.ServerOn(s.Broker)
		s.Fill(topic, 12)
		from, _, _ := script.LocateReplica(b, "t-0")
		to := slices.DeleteFunc(slices.Clone(script.ThreeDirs), func(d string) bool { return d == from })
		s.Client("move", func(c *script.Client) { moveReplica(c, topic, to[0]) })
		s.Wait(time.Second)
		dir, copied, _ := script.LocateReplica(b, "t-0")
		s.Must(dir == from && copied, checker.StepsSucceed, "unexpected state of the move: the log is in %s, future replica: %v", dir, copied)
		s.Client("move elsewhere", func(c *script.Client) { moveReplica(c, topic, to[1]) })
		awaitMove(s, b, topic, func() bool {
			now, copied, logs := script.LocateReplica(b, "t-0")
			return now == to[1] && !copied && logs == 1
		})
		s.Must(s.EndOffset(topic) == 24, checker.RecoveryKeepsPrefix, "a log of 24 records ends at %d after its move", s.EndOffset(topic))
	})
}
