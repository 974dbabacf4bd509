package oracle

import (
	"seedlog/checker"
	"seedlog/checker/linear"
	"seedlog/checker/remote"
	"seedlog/checker/store"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/sim"
)

// Oracle is the state that the checks of one run share.
type Oracle struct {
	World *sim.World
	Rec   *client.Recorder
	// Monitor follows the logs of a cluster. It is nil for a single broker.
	Monitor *Monitor
	// Bucket is the history of the object store. It is empty unless package promise watches the run.
	Bucket  *remote.Bucket
	Verdict checker.Verdict
	// Found is set when a check has failed and the run should end.
	Found bool
	// IndexInterval and SegmentBytes are index.interval.bytes and segment.bytes, for the topics in which they
	// never change.
	IndexInterval, SegmentBytes map[string]int64

	nodes []*Node
	// ledger records which committed records each partition has lost for a permitted reason, such as an unclean
	// election. expiries records when producers expired, by partition.
	ledger   checker.Ledger
	expiries map[string][]expiry

	producerClock producerClock
	// lostAt holds, for each topic, when the topic last lost records for a permitted reason. The time is given as
	// the number of trace events up to that moment.
	lostAt map[string]uint64
	// partitions has the partition counts of the coordinators' topics.
	partitions map[string]int32
	archives   archives
	// gaps has the offset gaps that each partition has had. One that ends at meta.Unsized stands for a pending loss.
	gaps map[string][]meta.OffsetGap
	// uncreatedLogs lists the partitions for which excusesUncreatedLog has returned true.
	uncreatedLogs []string
	// erasures lists the losses that an erased replica explains.
	erasures []pendingLoss
	// localStarts holds the highest local log start offset that each replica has had. The replica serves lower
	// offsets from the object store.
	localStarts map[replicaName]int64
	// topics lists the topics that are never deleted.
	topics     func() []*client.Topic
	beforeLoss []func(logs map[string]*store.Partition)
}

// New returns the oracle of a run. topics lists the topics that are never deleted.
func New(w *sim.World, rec *client.Recorder, topics func() []*client.Topic) *Oracle {
	r := &Oracle{World: w, Rec: rec, topics: topics, IndexInterval: make(map[string]int64), SegmentBytes: make(map[string]int64)}
	r.archives = archives{}
	r.gaps = make(map[string][]meta.OffsetGap)
	r.lostAt = make(map[string]uint64)
	r.expiries = make(map[string][]expiry)
	r.partitions = make(map[string]int32)
	r.Bucket = remote.NewBucket()
	r.localStarts = make(map[replicaName]int64)
	rec.Holds = r.holds
	rec.GroupLosses = r.GroupLosses
	rec.InGap = r.InGap
	h, _, _, _ := rec.Take()
	h.SkipGap = func(log int, offset, limit int64) int64 { return r.skipGap(rec.Name(log), offset, limit) }
	rec.OnlyRemote = r.onlyRemote
	rec.CompactedPast = func(partition string, from, to int64) bool {
		return r.archives.named(partition).RemovedWithin(from, to)
	}
	return r
}

// Count adds n to the number of operations that a check applied to, for the run's statistics.
func (r *Oracle) Count(c checker.Check, n int) { r.Verdict.Count(c, n) }

// Excuse records that a check skipped one of the operations passed to Count, because of the given exemption.
// It always returns true, so that it can be part of a condition.
func (r *Oracle) Excuse(c checker.Check, e checker.Exemption) bool { return r.Verdict.Excuse(c, e) }

// Failf notes a broken invariant.
func (r *Oracle) Failf(invariant, where, format string, args ...any) {
	r.Verdict.Failf(invariant, where, format, args...)
}

// Linearization returns porcupine's HTML view of the first linearizability violation, or "".
func (r *Oracle) Linearization() (string, error) {
	for _, v := range r.Verdict.Violations {
		if v.Invariant == checker.Linearizable {
			_, topics, offsets, _ := r.Rec.Take()
			return linear.Visualize(v.Where, topics, linear.WithLosses(offsets, r.GroupLosses))
		}
	}
	return "", nil
}
