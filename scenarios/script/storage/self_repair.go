package storage

import (
	"bytes"
	"time"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// selfRepair corrupts one byte on each replica, each in a different batch. The brokers must find and repair
// the damage with default settings, although no client reads.
func selfRepair(r *harness.Run) {
	rng := r.Rand("damage")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		const segment, records = "/data/t-0/00000000000000000000.log", 20
		replicas := []int32{4, 5, 6}
		topic := s.ReplicatedTopic("t", replicas)
		s.Produce(4, topic, -1, records, nil)
		s.AwaitEqualLogs(topic, records)
		want, _ := s.Node(4).Disk.ReadFile(segment)
		var flaws []*simdisk.Flaw
		for i, id := range replicas {
			at := 5*i*len(want)/records + rng.IntN(len(want)/records)
			flaws = append(flaws, s.Node(id).Disk.AddFlaw(segment, int64(at), []byte{^want[at]}))
		}
		s.Wait(time.Minute)
		for i, id := range replicas {
			got, _ := s.Node(id).Disk.ReadFile(segment)
			s.Must(flaws[i].Path() == "" && bytes.Equal(got, want), checker.Liveness, "replica %d is not repaired after a minute", id)
		}
		p := s.Partition(topic)
		s.Must(p.LeaderEpoch > 0, checker.Liveness, "the leader with the damaged log did not give up its leadership")
		_, read := s.HighWatermark(p.Leader, topic, 0)
		s.Must(read == records, checker.AckedRecordsStay, "%d of %d records are readable", read, records)
	})
}

// divergedDamage damages a range of a leader's log that covers both committed and unreplicated records. When
// the node becomes a follower, it must repair the committed records, not truncate them. In half of the runs
// the node restarts first, so that recovery finds the damage and leaves the log offline.
func divergedDamage(r *harness.Run) {
	restart := r.Rand("restart").IntN(2) == 0
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		const segment, committed = "/data/t-0/00000000000000000000.log", 10
		topic := s.ReplicatedTopic("t", []int32{4, 5, 6})
		s.Produce(4, topic, -1, committed, nil)
		s.AwaitEqualLogs(topic, committed)
		s.Disconnect(4, 5, 6)
		s.Produce(4, topic, 1, committed, nil)
		data, _ := s.Node(4).Disk.ReadFile(segment)
		flaw := s.Node(4).Disk.AddFlaw(segment, int64(len(data)/4), make([]byte, len(data)/2))
		s.AwaitLeader(topic, 5, 6)
		if restart {
			s.Kill(4)
			s.Start(4)
		}
		r.Observe(func(_ *harness.Server, e event.Event) {
			if e, _ := e.(event.Storage); e.Topic == topic.Name && (e.Kind == "log-truncated" || e.Kind == "log-recovered") {
				s.Check(e.Offset >= committed, checker.ElectableReplicasComplete,
					"the log was truncated to %d, but %d records are committed", e.Offset, committed)
			}
		})
		s.Reconnect()
		s.Until("the damage is repaired", time.Minute, func() bool { return flaw.Path() == "" })
		s.AwaitEqualLogs(topic, committed)
		s.AwaitISR(topic, 3)
	})
}
