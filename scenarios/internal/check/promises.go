package check

import (
	"seedlog/scenarios/internal/deadline"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/ledger"
	"seedlog/scenarios/internal/promise"
)

// promises runs the checks of package promise, which verifies acknowledgements and state transitions as they
// happen, and of package deadline, which verifies documented time bounds.
type promises struct{}

func (promises) Start(r *harness.Run) {
	l, tap := ledger.New(r), r.Wire()
	promise.Watch(r, l, tap)
	deadline.Watch(r, l, tap)
}

func (promises) Drill(r *harness.Run) { deadline.Drill(r) }

func (promises) Verify(*harness.Run) {}
