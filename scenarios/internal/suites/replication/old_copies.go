package replication

import (
	"time"

	"seedlog/checker"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/script"
)

// In oldCopyOfLastReplica, all replicas go down. The last ISR member restarts first, from an old copy of its
// disk. The seed decides whether the copy is taken while the node is stopped or running.
func oldCopyOfLastReplica(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic, n := s.ReplicatedTopic("orders", []int32{4, 5, 6}), s.Node(4)
		s.Produce(4, topic, -1, 10, nil)
		stopped := r.Rand("copy").IntN(2) == 0
		if stopped {
			s.Stop(4)
		}
		restore := copyDisk(s, n)
		if stopped {
			s.Start(4)
			s.AwaitISR(topic, 3)
		}
		s.Produce(s.Partition(topic).Leader, topic, -1, 5, nil)
		for _, id := range []int32{6, 5, 4} {
			s.Stop(id)
		}
		restore()
		n.Recovery.LostDerivedFiles("/data/orders-0", []int64{0})
		s.Start(4)
		s.Wait(30 * time.Second)
		s.Must(s.Partition(topic).Leader < 0, checker.AckedRecordsStay, "the old copy leads before the complete replicas are back")
		s.Start(5, 6)
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 15)
	})
}
