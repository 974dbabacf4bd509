package check

import (
	"seedlog/scenarios/internal/deadline"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/ledger"
	"seedlog/scenarios/internal/promise"
)

// promises checks acknowledgements and state transitions at the moment they are made, and the
// times that the documentation promises.
type promises struct{}

func (promises) Start(r *harness.Run) {
	l, tap := ledger.New(r), r.Wire()
	promise.Watch(r, l, tap)
	deadline.Watch(r, l, tap)
}

func (promises) Drill(r *harness.Run) { deadline.Drill(r) }

func (promises) Verify(*harness.Run) {}
