package check

import (
	"seedlog/scenarios/internal/harness"
	"seedlog/storage"
)

// commits compares each high watermark with the other nodes' disks at the moment it is set, before
// a follower can catch up and hide that it was set too early (I3, I4, I35).
type commits struct{}

func (commits) Start(r *harness.Run) {
	r.OnFact(func(s *harness.Server, fact any) {
		if e, ok := fact.(storage.HighWatermarkRaised); ok && r.Monitor != nil {
			r.Monitor.Committed(s.Node, e)
		}
	})
}

func (commits) Verify(*harness.Run) {}
