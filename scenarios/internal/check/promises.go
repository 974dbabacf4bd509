package check

import (
	"seedlog/scenarios/internal/deadline"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/ledger"
	"seedlog/scenarios/internal/promise"
)

// promises runs the checks of two packages. Package promise verifies acknowledgements and state transitions as
// they happen. Package deadline verifies documented time bounds.
type promises struct{}

func (promises) Start(r *harness.Run) {
	l, tap := ledger.New(r), r.Wire()
	promise.Watch(r, l, tap)
	deadline.Watch(r, l, tap)
}

func (promises) Drill(r *harness.Run) { deadline.Drill(r) }

func (promises) Verify(*harness.Run) {}
