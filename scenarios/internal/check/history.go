package check

import (
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/oracle"
)

// clocksApart bounds how far the clocks of broker and clients are apart, jumps aside.
const clocksApart = 10 * time.Second

// storedHistory compares what clients were told with the logs on the disks.
type storedHistory struct{}

func (storedHistory) Start(*harness.Run) {}

func (storedHistory) Verify(r *harness.Run) {
	if r.Cluster != nil {
		r.Verdict.Merge(judgeCluster(r))
		return
	}
	j := r.Recovery.Judge
	j.Reader, j.Final = r.FinalReader, true
	j.ProducersExpire, j.StartsKept = producersExpire(r), !r.Servers[0].LostLogStarts()
	r.Verdict.Merge(j.Verdict())
}

// producersExpire reports whether any clock advanced enough for producer state to expire.
func producersExpire(r *harness.Run) bool {
	return r.Config.ProducerIDExpirationMs <= r.World.Now().Sub(0).Milliseconds()+jumped(r)+clocksApart.Milliseconds()
}

// judgeCluster compares the stopped brokers' disks with each other and with the history.
func judgeCluster(r *harness.Run) checker.Verdict {
	j := oracle.ClusterJudge{
		Rec: r.Rec, Dead: r.Dead, Interval: r.IndexInterval, Segment: r.SegmentBytes, Reader: r.FinalReader,
		StartsKept:      !slices.ContainsFunc(r.Servers, func(s *harness.Server) bool { return s.Replaced || s.LostLogStarts() }),
		Unclean:         make(map[string]bool),
		Anew:            make(map[string]map[int32]int64),
		ProducersExpire: producersExpire(r),
	}
	for _, s := range r.Servers {
		j.Nodes = append(j.Nodes, s.Recovery.Judge)
	}
	for _, p := range r.Monitor.Quorum.State.Partitions {
		j.Anew[p.Name()] = r.Monitor.Replicas.LedAnew(p.Name())
		j.Unclean[p.Name()] = p.Strange()
	}
	return j.Verdict()
}

// jumped is the most that jumps put two of the clocks apart: with LogAppendTime a leader stamps a
// producer's batch by one, and whoever replicates it finds the producer idle by another.
func jumped(r *harness.Run) int64 {
	most, second := int64(0), int64(0)
	for _, s := range r.Servers {
		ms := s.JumpedMs()
		most, second = max(most, ms), max(second, min(most, ms))
	}
	return most + second
}
