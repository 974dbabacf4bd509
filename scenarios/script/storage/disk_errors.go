package storage

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// unreadableDirectory starts a broker that cannot read one directory's meta.properties. The broker must serve
// its other directory, and leave the affected partitions to other brokers. When the directory is readable
// again, the replicas in it must catch up.
func unreadableDirectory(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		b := s.Node(6)
		in := map[string]*client.Topic{} // maps each log directory of node 6 to a topic that has its replica there
		for _, name := range []string{"a", "b", "c"} {
			topic := s.ReplicatedTopic(name, []int32{6, 4, 5})
			dir, _, _ := script.LocateReplica(b, name+"-0")
			in[dir] = topic
			s.Produce(6, topic, -1, 3, nil)
		}
		here, away := in[script.TwoDirs[0]], in[script.TwoDirs[1]]
		s.Must(here != nil && away != nil, checker.StepsSucceed, "all logs are in one directory")
		s.Stop(6)
		fault := b.Disk.Arm(&simdisk.Injection{Fault: simdisk.ReadError, Match: func(path string) bool {
			return path == script.TwoDirs[1]+"/meta.properties"
		}})
		s.Start(6)
		s.Must(fault.Fired, checker.StepsSucceed, "the read fault in %s did not fire", script.TwoDirs[1])
		s.AwaitISR(here, 3)
		s.AwaitLeader(away, 4, 5)
		leader := s.Partition(away).Leader
		s.Produce(leader, away, -1, 3, nil)
		s.Produce(s.Partition(here).Leader, here, -1, 3, nil)
		s.Wait(5 * time.Second)
		s.Must(len(s.Partition(away).ISR) == 2, checker.ValidISR, "node 6 has lost the replica's directory, but the ISR is %v", s.Partition(away).ISR)
		s.AwaitEqualLogs(here, 6)
		s.Kill(6)
		s.Start(6)
		s.AwaitEqualLogs(away, 6)
		s.AwaitEqualLogs(here, 6)
	})
}

// fullBroker makes a partition's write fail for lack of space, in the leader's only log directory (KIP-112).
// The process must keep running, because writes to its metadata log still succeed (see 0005 in
// docs/decisions). Leadership moves to another replica that has all records.
func fullBroker(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("full", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.Node(4).Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteFull, Match: func(path string) bool {
			return strings.HasPrefix(path, "/data/full-0/") && strings.HasSuffix(path, ".log")
		}})
		s.Produce(4, topic, -1, 1, kerr.KafkaStorageError)
		s.Until("node 5 becomes the leader", 5*time.Second, func() bool { return s.Partition(topic).Leader == 5 })
		s.Must(s.Node(4).Up(), checker.DiskFailureSurvived, "a full disk ended the process")
		s.Produce(5, topic, -1, 3, nil)
		s.Kill(4)
		s.Start(4)
		s.AwaitEqualLogs(topic, 13)
	})
}

// writeError fails a write in one of two directories. Delayed requests for that directory's partitions must
// fail at once.
func writeError(r *harness.Run) {
	r.Set("log.dirs", "/data,/more")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 4)
		s.FillAll(topic)
		victim := "/more"
		in := s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: func(path string) bool {
			return strings.HasPrefix(path, victim+"/t-") && strings.HasSuffix(path, ".log")
		}})
		clients := &script.ConcurrentClients{Script: s}
		for i := range topic.Partitions {
			clients.Spawn("wait", 1, func(c *script.Client, _ int) { c.Await(topic, i, 2, script.ResponseDeadline) })
		}
		s.Wait(100 * time.Millisecond)
		s.Client("produce while a write fails", func(c *script.Client) {
			bad := 0
			good := 0
			for round := range 2 {
				bad = 0
				good = 0
				for i := range topic.Partitions {
					a := c.Produce(topic, i, -1, c.Batch(2, 100, round))
					if a.Code == 0 {
						good++
					} else {
						s.ExpectCode(a.Code, kerr.KafkaStorageError, "produce to the failed directory")
						bad++
					}
				}
			}
			s.Must(in.Fired && bad > 0 && good > 0, checker.NoAckAfterDiskFailure,
				"after a failed write, %d partitions refuse records and %d accept them, want some of each", bad, good)
		})
		clients.Join()
		s.Must(s.Broker.Up(), checker.NoAckAfterDiskFailure, "the process exited: %v", s.ExitError())
		s.CrashAndRestart(false)
		s.FillAll(topic)
	})
}

// failedCreation fails a directory while a partition is being created in it. Other directories are unaffected,
// and the partition is created in one of them. The partition must stay there when the failed directory comes
// back with the half-created folder.
func failedCreation(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	script.Single(r, func(s *script.Script) {
		in := s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: func(path string) bool {
			return strings.HasPrefix(path, script.TwoDirs[1]+"/t-")
		}})
		topic := s.Topic("t", 2) // one for each directory, because a log that is complete would fail with its directory
		s.Must(in.Fired, checker.StepsSucceed, "the fault in %s did not fire", script.TwoDirs[1])
		s.FillAll(topic)
		s.CrashAndRestart(false)
		s.Client("produce with the directory back", func(c *script.Client) {
			for i := range topic.Partitions {
				offset := c.Write(topic, i, -1, c.Batch(1, 100, 0))
				s.Must(offset == 2, checker.AckedRecordsStay, "the next record of partition %d gets offset %d, but two records were acknowledged", i, offset)
			}
		})
	})
}

// absentDirectory starts a broker with an unreadable log directory. The logs that the broker cannot find might
// be in that directory, so it must not recreate them elsewhere. It must serve them all once the directory is
// readable again.
func absentDirectory(r *harness.Run) {
	r.Set("log.dirs", "/data,/more")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 4)
		s.FillAll(topic)
		away := make(map[int32]bool)
		for i := range topic.Partitions {
			away[i] = s.SegmentCount(fmt.Sprintf("/more/t-%d", i)) > 0
		}
		s.CrashBroker(false)
		in := s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.ReadError, Match: func(path string) bool {
			return strings.HasPrefix(path, "/more/") && strings.HasSuffix(path, "-checkpoint")
		}})
		s.StartBroker()
		produce := func(what string, want func(i int32) *kerr.Error) {
			s.Client(what, func(c *script.Client) {
				for i := range topic.Partitions {
					a := c.Produce(topic, i, -1, c.Batch(1, 100, 0))
					s.ExpectCode(a.Code, want(i), fmt.Sprintf("%s, partition %d", what, i))
					s.Must(a.Code != 0 || a.Base >= 2, checker.AckedRecordsStay,
						"the next record of partition %d gets offset %d, but two records were acknowledged", i, a.Base)
				}
			})
		}
		produce("without the directory", func(i int32) *kerr.Error {
			if away[i] {
				return kerr.KafkaStorageError
			}
			return nil
		})
		s.Must(in.Fired, checker.StepsSucceed, "the read fault in /more did not fire")
		s.CrashAndRestart(false)
		produce("with the directory", func(int32) *kerr.Error { return nil })
	})
}

// diskFull fills the disk, and deletes a topic to make room.
func diskFull(r *harness.Run) {
	r.Set("log.segment.delete.delay.ms", "0")
	script.Single(r, func(s *script.Script) {
		d := s.Broker.Disk
		short := s.Topic("short", 1, [2]string{"internal.segment.bytes", "100000"})
		var used int64
		s.Client("delete records", func(c *script.Client) {
			for i := range 10 {
				c.Write(short, 0, -1, c.Batch(1, 50_000, i))
			}
			used = d.Used()
			c.DeleteRecords(short, -1)
		})
		s.Wait(5 * time.Second)
		s.Must(d.Used() < used-400_000, checker.DiskFailureSurvived,
			"deleting half a megabyte of records freed too little: disk use went from %d to %d bytes", used, d.Used())
		big := s.Topic("big", 1)
		s.Client("fill", func(c *script.Client) {
			for i := range 20 {
				c.Write(big, 0, -1, c.Batch(1, 50_000, i))
			}
		})
		d.SetCapacity(d.Used() + 20_000)
		s.Client("produce to a full disk", func(c *script.Client) {
			a := c.Produce(big, 0, -1, c.Batch(1, 60_000, 0))
			s.ExpectCode(a.Code, kerr.KafkaStorageError, "produce to a full disk")
		})
		s.Must(s.Broker.Up(), checker.DiskFailureSurvived, "a full disk ended the process: %v", s.ExitError())
		used = d.Used()
		s.Client("delete", func(c *script.Client) { c.Delete("big") })
		s.Wait(5 * time.Second)
		s.Must(d.Used() < used-900_000, checker.DiskFailureSurvived,
			"deleting a topic of a megabyte freed too little: disk use went from %d to %d bytes", used, d.Used())
		// Once the disk has free space again, the broker must restart and accept writes.
		d.SetCapacity(harness.DiskBytes)
		s.CrashAndRestart(false)
		s.Fill(s.Topic("small", 1), 2)
	})
}

// metadataLost makes an fsync of the metadata log fail. The process must exit with an error, and work again
// after a restart.
func metadataLost(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		s.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.SyncError, Match: func(path string) bool {
			return strings.Contains(path, oracle.MetadataDir) && strings.HasSuffix(path, ".log")
		}})
		inc := s.Broker.Incarnation()
		env, group := s.Env(time.Second)
		group.Go("create", func(t *task.T) { _ = client.Create(t, &env, &client.Topic{Name: "u", Partitions: 1}, nil) })
		s.World.Run(func() bool { ended, _ := inc.Ended(); return ended }, time.Minute)
		ended, err := inc.Ended()
		s.Must(ended && err != nil, checker.DiskFailureSurvived,
			"the process should exit with an error when the metadata log fails (exited: %v, error: %v)", ended, err)
		group.Stop()
		s.Broker.Reap()
		s.StartBroker()
		s.Fill(s.Topics[0], 1)
	})
}
