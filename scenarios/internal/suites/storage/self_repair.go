package storage

import (
	"bytes"
	"time"

	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/script"
	"seedlog/sim/simdisk"
)

// selfRepair changes a byte of a different batch on each replica. No client reads, and the
// settings are the defaults.
func selfRepair(r *harness.Run) {
	rng := r.Rand("damage")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		const segment, records = "/data/t-0/00000000000000000000.log", 20
		replicas := []int32{4, 5, 6}
		topic := s.ReplicatedTopic("t", replicas)
		if !s.Produce(4, topic, -1, records, nil) || !s.AwaitEqualLogs(topic, records) {
			return
		}
		want, _ := s.Node(4).Disk.ReadFile(segment)
		var flaws []*simdisk.Flaw
		for i, id := range replicas {
			at := 5*i*len(want)/records + rng.IntN(len(want)/records)
			flaws = append(flaws, s.Node(id).Disk.AddFlaw(segment, int64(at), []byte{^want[at]}))
		}
		s.Wait(time.Minute)
		for i, id := range replicas {
			got, _ := s.Node(id).Disk.ReadFile(segment)
			s.Must(flaws[i].Path() == "" && bytes.Equal(got, want), "liveness", "replica %d is not repaired after a minute", id)
		}
		p := s.Partition(topic)
		s.Must(p.LeaderEpoch > 0, "liveness", "the damaged leader did not hand over")
		_, read := s.HighWatermark(p.Leader, topic, 0)
		s.Must(read == records, "I4", "%d of %d records are readable", read, records)
	})
}
