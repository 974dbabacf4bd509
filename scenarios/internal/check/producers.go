package check

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/oracle"
	"seedlog/storage"
)

// forgottenProducers watches the moments at which a log forgets producers (I17).
type forgottenProducers struct{}

func (forgottenProducers) Start(r *harness.Run) {
	expiries := map[string][]int64{} // the log end offsets, by partition
	r.OnFact(func(s *harness.Server, fact any) {
		switch f := fact.(type) {
		case storage.ProducersExpired:
			expiries[oracle.Base(f.Path)] = append(expiries[oracle.Base(f.Path)], f.LogEnd)
		case storage.StateRestored: // loading leaves expired producers out
			expiries[oracle.Base(f.Path)] = append(expiries[oracle.Base(f.Path)], f.Offsets.LogEnd)
		case storage.ProducersDropped:
			if r.Cluster != nil {
				if err := checkDropped(r, s, f); err != nil {
					r.Rec.Failf("I17", s.Where(f.Path), "%v", err)
				}
			}
		}
	})
	h, _, _, _ := r.Rec.Take()
	h.Expired = func(log int, first, second int64) bool {
		expired := slices.ContainsFunc(expiries[r.Rec.Name(log)], func(end int64) bool { return first < end && end <= second })
		if expired {
			r.Excuse(checker.Sends, checker.ExpiredProducer)
		}
		return expired
	}
}

func (forgottenProducers) Verify(*harness.Run) {}

// checkDropped reports a follower that empties its log although its leader can confirm the records
// below the new start. It would store the retry of a committed batch again.
func checkDropped(r *harness.Run, s *harness.Server, f storage.ProducersDropped) error {
	name := oracle.Base(f.Path)
	leader := r.Monitor.Followed(s.Node, name)
	if leader == nil || f.Epoch < 0 {
		return nil
	}
	for _, dir := range leader.Recovery.LogDirs {
		epochs := leader.Recovery.ParseLogs(dir + "/" + name).Epochs
		if len(epochs) > 0 && epochs[0].Start == f.Offset-1 && epochs[0].Epoch == f.Epoch {
			return fmt.Errorf("it forgets the producers below offset %d, where its log has epoch %d like that of its leader, node %d", f.Offset, f.Epoch, leader.ID)
		}
	}
	return nil
}
