package replication

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// In missedDeletion, node 5 is down while records of two topics are deleted, and then becomes the leader of
// both. In one topic it is an eligible leader. In the other it is elected uncleanly, with a log that ends
// below the new log start offset.
func missedDeletion(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "500")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		eligible := s.ReplicatedTopic("eligible", []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		unclean := s.ReplicatedTopic("unclean", []int32{4, 5}, [2]string{"unclean.leader.election.enable", "true"})
		s.Produce(4, eligible, -1, 10, nil)
		s.Produce(4, unclean, -1, 3, nil)
		s.Stop(5)
		s.Produce(4, unclean, -1, 7, nil)
		s.DeleteRecordsAt(4, eligible, 7)
		s.DeleteRecordsAt(4, unclean, 7)
		s.Stop(4)
		s.Start(5)
		for _, topic := range []*client.Topic{eligible, unclean} {
			s.Until("node 5 leads", 10*time.Minute, func() bool { return s.Partition(topic).Leader == 5 })
			expectStart(s, 5, topic, 7)
		}
		s.Produce(5, unclean, -1, 2, nil)
		s.Start(4)
		s.AwaitISR(unclean, 2)
		s.Stop(5)
		s.AwaitLeader(unclean, 4)
		expectStart(s, 4, unclean, 7)
		_, records := s.HighWatermark(4, unclean, 7)
		s.Must(records == 2, checker.AckedRecordsStay, "%d of the 2 records from after the unclean election are left", records)
	})
}

// In forgottenDeletion, records are deleted, and then both replicas stop and lose the checkpoint of their log
// start offsets. The follower restarts first.
func forgottenDeletion(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("orders", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.DeleteRecordsAt(4, topic, 7)
		for _, id := range []int32{5, 4} {
			s.Stop(id)
			s.Node(id).Disk.RemoveFile("/data/log-start-offset-checkpoint")
		}
		s.Start(5)
		served := s.FetchAt(5, topic, 0).Batches
		s.Must(len(served) == 0, checker.ValidLogStart, "the follower serves %d deleted batches", len(served))
		s.Start(4)
		s.AwaitISR(topic, 2)
		expectStart(s, 4, topic, 7)
		expectStart(s, 5, topic, 7)
	})
}

func expectStart(s *script.Script, id int32, topic *client.Topic, start int64) {
	s.Wait(time.Second)
	s.ClientAt(id, "fetch", func(c *script.Client) {
		f := c.Fetch(topic, 0)
		deleted := f.ErrorCode == kerr.OffsetOutOfRange.Code
		s.Must(deleted, checker.ValidLogStart, "node %d answers %s for a deleted offset of %s", id, client.CodeName(f.ErrorCode), topic.Name)
		f = c.Fetch(topic, start)
		s.Must(f.LogStartOffset == start, checker.ValidLogStart, "%s starts at %d on node %d, want %d", topic.Name, f.LogStartOffset, id, start)
	})
}

// In missedTombstone, a follower restarts from a copy of its disk that was taken before a tombstone was
// written. The tombstone has since expired on the leader.
func missedTombstone(r *harness.Run) {
	withDeletedKey(r, func(s *script.Script, topic *client.Topic, deleteKey func()) {
		s.Stop(5)
		restore := copyDisk(s, s.Node(5))
		s.Start(5)
		s.AwaitISR(topic, 2)
		deleteKey()
		s.Stop(5)
		restore()
		s.Start(5)
	})
}

// In damagedTombstone, disk damage destroys a tombstone on a follower that has not compacted yet, and so still
// has the key's old value. The leader cannot supply the tombstone, which has expired there.
func damagedTombstone(r *harness.Run) {
	r.Set("log.scrub.interval.ms", "1000")
	withDeletedKey(r, func(s *script.Script, _ *client.Topic, deleteKey func()) {
		s.ClientAt(5, "pause compaction", func(c *script.Client) {
			c.Alter(kmsg.ConfigResourceTypeBroker, "5", [2]string{"log.cleaner.threads", "0"})
		})
		deleteKey()
		const path = "/data/users-0/00000000000000000000.log"
		size, _ := s.Node(5).Disk.Size(path)
		flaw := s.Node(5).Disk.AddFlaw(path, size-1, []byte{0xee})
		s.Until("the repair", time.Minute, func() bool { return flaw.Path() != path })
	})
}

// withDeletedKey writes two keys to a compacted topic on nodes 4 and 5, and runs the callback "fault". That
// callback must call deleteKey, which writes a tombstone for one key and waits until the tombstone has expired
// on node 4. Afterwards withDeletedKey checks that node 5 does not have that key.
func withDeletedKey(r *harness.Run, fault func(s *script.Script, topic *client.Topic, deleteKey func())) {
	r.Set("log.cleaner.backoff.ms", "200")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		watch := r.WatchCleanup()
		r.Observe(func(n *harness.Server, e event.Event) { watch.HandleEvent(n.Node, e) })
		topic := s.ReplicatedTopic("users", []int32{4, 5},
			[2]string{"cleanup.policy", "compact"}, [2]string{"delete.retention.ms", "1000"}, [2]string{"max.compaction.lag.ms", "3000"})
		write := func(key string, value []byte) { writeKey(s, 4, topic, -1, key, value) }
		write("deleted", []byte("1"))
		write("kept", []byte("1"))
		fault(s, topic, func() {
			write("deleted", nil)
			s.Wait(10 * time.Second)
			s.Must(slices.Equal(readKeys(s, 4, topic, 0, 3), []string{"kept"}), checker.StepsSucceed, "the tombstone has not expired")
		})
		s.AwaitISR(topic, 2)
		s.Stop(4)
		s.AwaitLeader(topic, 5)
		s.Wait(time.Second)
		keys := readKeys(s, 5, topic, 0, 3)
		s.Must(slices.Equal(keys, []string{"kept"}), checker.CompactionKeepsLatest, "node 5 has the keys %q", keys)
	})
}

// In divergedInCompactedStart, node 6 copies a log whose first offsets are compacted away, and loses its leader epoch
// checkpoint. It then leads node 4, whose uncommitted records end at the log start, inside that gap, at its end or beyond it:
//
//	offsets   0-1       2-3       4-10        11
//	node 4    kept      never     never ...
//	node 6    deleted   deleted   compacted   kept
func divergedInCompactedStart(r *harness.Run) {
	const start, end = 4, 12
	uncommitted := []int{2, 4, 9, 11}[r.Rand("tail").IntN(4)]
	r.Set("log.cleaner.backoff.ms", "200")
	r.Set("replica.lag.time.max.ms", "30000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		watch := r.WatchCleanup()
		r.Observe(func(n *harness.Server, e event.Event) { watch.HandleEvent(n.Node, e) })
		topic := s.ReplicatedTopic("users", []int32{4, 5, 6}, [2]string{"cleanup.policy", "compact,delete"}, [2]string{"max.compaction.lag.ms", "3000"})
		write := func(id int32, acks int16, key string, count int) {
			for range count {
				writeKey(s, id, topic, acks, key, []byte("1"))
			}
		}
		awaitLeader := func(id int32) {
			s.AwaitLeader(topic, id)
			s.Wait(time.Second)
		}

		s.Stop(6)
		write(4, -1, "kept", 2)
		s.Disconnect(4, 5)
		write(4, 1, "never", uncommitted)
		s.Kill(4)
		s.Reconnect()

		awaitLeader(5)
		write(5, -1, "kept", 10)
		s.Wait(10 * time.Second)
		s.DeleteRecordsAt(5, topic, start)
		s.Start(6)
		s.AwaitISR(topic, 2)

		s.Stop(6)
		s.Node(6).Disk.RemoveFile("/data/users-0/leader-epoch-checkpoint")
		s.Node(6).Recovery.LostDerivedFiles("/data/users-0", nil)
		s.Start(6)
		s.AwaitISR(topic, 2)
		s.Stop(5)

		awaitLeader(6)
		s.Start(4)
		s.AwaitISR(topic, 2)
		s.Stop(6)

		awaitLeader(4)
		keys := readKeys(s, 4, topic, start, end)
		s.Must(slices.Equal(keys, []string{"kept"}), checker.TruncationByEpoch, "node 4 has the keys %q", keys)
	})
}

// copyDisk backs up the disk of n. It returns a function that restores the backup, to be called while n is
// stopped.
func copyDisk(s *script.Script, n *harness.Server) (restore func()) {
	backup := n.Disk.Backup("")
	return func() {
		s.WipeDisk(n.ID)
		n.Disk.Restore(backup)
	}
}

// writeKey writes one record to partition 0 of the topic on node id.
func writeKey(s *script.Script, id int32, topic *client.Topic, acks int16, key string, value []byte) {
	s.ClientAt(id, "produce", func(c *script.Client) {
		batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: c.T.UnixMilli(), Key: []byte(key), Value: value}})
		c.Write(topic, 0, acks, batch)
	})
}

// readKeys fetches the offsets [start, end) of the topic's partition 0 from node id, and returns the keys of the
// records.
func readKeys(s *script.Script, id int32, topic *client.Topic, start, end int64) (keys []string) {
	s.ClientAt(id, "fetch", func(c *script.Client) {
		for next := start; next < end; {
			f := c.Fetch(topic, next)
			s.Must(len(f.Batches) > 0, checker.StepsSucceed, "no batch at offset %d: %s", next, client.CodeName(f.ErrorCode))
			for _, b := range f.Batches {
				records, _ := b.Records()
				for _, x := range records {
					keys = append(keys, string(x.Key))
				}
				next = b.Last + 1
			}
		}
	})
	return keys
}

// In writesDuringMove, a client produces to a partition with min.insync.replicas=2 while it is reassigned from
// one replica to three. One of the added replicas is down.
func writesDuringMove(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("orders", []int32{4}, [2]string{"min.insync.replicas", "2"})
		s.Stop(6)
		s.Reassign(topic, []int32{4, 5, 6})
		s.Produce(4, topic, -1, 2, nil)
		s.AwaitISR(topic, 2)
		s.Stop(5)
		s.Produce(4, topic, -1, 2, nil)
		s.Start(5, 6)
		s.AwaitISR(topic, 3)
		s.Stop(5)
		s.Stop(6)
		s.Wait(time.Second)
		s.Produce(4, topic, -1, 1, kerr.NotEnoughReplicas)
	})
}
