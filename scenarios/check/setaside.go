package check

import (
	"fmt"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/node/replica"
	"seedlog/scenarios/harness"
	"seedlog/storage"
)

// truncatedRecords checks that a follower which truncates below its own high watermark has saved the removed records
// in a -stray folder (I4).
type truncatedRecords struct{}

func (truncatedRecords) Start(r *harness.Run) {
	committed := map[string]int64{} // the latest high watermark, by machine and partition
	r.OnFact(func(s *harness.Server, fact any) {
		if e, ok := fact.(storage.HighWatermarkRaised); ok {
			committed[s.Where(fmt.Sprintf("%s-%d", e.Topic, e.Partition))] = e.Offset
		}
	})
	r.Observe(func(s *harness.Server, e event.Event) {
		switch e := e.(type) {
		case event.Storage:
			name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
			switch e.Kind {
			case "log-recovered":
				committed[s.Where(name)] = min(e.Offset, s.Recovery.ReadCheckpoint(e.Dir + "/replication-offset-checkpoint")[name])
			case "log-created":
				delete(committed, s.Where(name))
			}
		case replica.LogRestarted:
			delete(committed, s.Where(fmt.Sprintf("%s-%d", e.Topic, e.Partition)))
		case replica.LogDiverged:
			name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
			end := min(committed[s.Where(name)], e.From)
			committed[s.Where(name)] = min(end, e.To)
			start, _ := r.Monitor.HighestStart(s.Node, name)
			if end <= max(start, e.To, e.DivergeEnd) || r.IsTiered(e.Topic) || s.HasSetAside(name, end-1) {
				return
			}
			if s.Disk.HadFlaws("/") || s.DiskLostData() {
				r.Excuse(checker.Truncations, checker.ChangedFiles)
			} else {
				r.Failf(checker.AckedRecordsStay, s.Where(name), "the log was truncated to %d, and no -stray folder has the committed offset %d", e.To, end-1)
			}
		}
	})
}

func (truncatedRecords) Verify(*harness.Run) {}
