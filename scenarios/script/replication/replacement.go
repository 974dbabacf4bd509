package replication

import (
	"fmt"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
)

// In replacedLastReplica, all replicas crash, and the last one in sync returns first, with a new disk.
func replacedLastReplica(r *harness.Run) {
	loseLastReplica(r, func(s *script.Script) { s.ReplaceDisk(4) })
}

// In deletedLastReplica, the last replica in sync stops cleanly, and returns without its folder.
func deletedLastReplica(r *harness.Run) {
	loseLastReplica(r, func(s *script.Script) {
		n := s.Node(4)
		s.Stop(4)
		for _, dir := range n.Recovery.LogDirs {
			s.Monitor.FolderRemoved(n.Node, dir+"/orders-0")
			n.Disk.RemoveFolder(dir + "/orders-0")
		}
	})
}

// In replacedMetadataDisk, a broker's first log directory, which holds the metadata log, is replaced. The
// first metadata that the broker gets is the quorum leader's snapshot, which predates the creation of some
// partitions in the broker's second directory.
func replacedMetadataDisk(r *harness.Run) {
	r.Set("log.dirs", "/data,/more")
	r.Set("metadata.log.max.record.bytes.between.snapshots", "1500")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		var topics []*client.Topic
		for i := range 20 + r.Rand("topics").IntN(8) {
			topics = append(topics, s.ReplicatedTopic(fmt.Sprint("orders", i), []int32{4, 5}))
			s.Produce(4, topics[i], -1, 3, nil)
		}
		n := s.Node(4)
		s.Kill(4)
		for _, dir := range n.Recovery.Dirs() {
			if oracle.Parent(dir) == "/data" {
				s.Monitor.FolderRemoved(n.Node, dir)
			}
		}
		n.Disk.RemoveFolder("/data")
		s.Monitor.Quorum.Forget(4)
		spec, err := s.Cluster.FormatSpec(n)
		spec.IgnoreFormatted = true
		s.NoError(err, "format")
		s.NoError(n.Format(spec), "format")
		s.Start(4)
		for _, topic := range topics {
			s.AwaitISR(topic, 2)
			s.AwaitEqualLogs(topic, 3)
		}
	})
}

func loseLastReplica(r *harness.Run, lose func(*script.Script)) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("orders", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Kill(5)
		s.AwaitISR(topic, 2)
		s.Produce(4, topic, -1, 5, nil)
		s.Kill(6)
		s.AwaitISR(topic, 1)
		lose(s)
		for _, id := range []int32{4, 5} {
			s.Start(id)
			s.Wait(10 * time.Second)
			s.Must(s.Partition(topic).Leader < 0, checker.AckedRecordsStay,
				"node %d leads before node 6, which has the longest log, is back", s.Partition(topic).Leader)
		}
		s.Start(6)
		s.AwaitLeader(topic, 6)
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 15)
	})
}
