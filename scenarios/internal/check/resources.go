package check

import (
	"errors"

	"seedlog/disk"
	"seedlog/node/event"
	"seedlog/scenarios/internal/harness"
	"seedlog/sim/simdisk"
)

// resources checks that no directory goes offline for lack of descriptors, or for lack of space
// while it can release ballast.
type resources struct{}

func (resources) Start(r *harness.Run) {
	r.Observe(func(s *harness.Server, e event.Event) {
		offline, ok := e.(event.Storage)
		if !ok || offline.Kind != "dir-offline" {
			return
		}
		ballast, _ := s.Disk.Size(offline.Dir + "/.ballast")
		releasable := ballast > 0 && s.Disk.Count(simdisk.ReadOnly).Effective == 0
		if errors.Is(offline.Err, disk.ErrTooManyFiles) || errors.Is(offline.Err, disk.ErrNoSpace) && releasable {
			r.Failf("needlessly-offline", s.Where(offline.Dir), "%v", offline.Err)
		}
	})
}

func (resources) Verify(*harness.Run) {}
