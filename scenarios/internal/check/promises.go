package check

import (
	"seedlog/scenarios/internal/check/deadline"
	"seedlog/scenarios/internal/check/promise"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/observers/ledger"
)

// promises runs the checks of two packages. Package promise verifies acknowledgements and state transitions as
// they happen. Package deadline verifies documented time bounds. The checks of the audit trail and of topic
// policies start here too, because they need the same ledger.
type promises struct{}

func (promises) Start(r *harness.Run) {
	l := ledger.New(r)
	tap := r.Wire()
	promise.Watch(r, l, tap)
	deadline.Watch(r, l, tap)
	watchAudit(r, l, tap)
	watchPolicies(r, l)
}

func (promises) Drill(r *harness.Run) { deadline.Drill(r) }

func (promises) Verify(*harness.Run) {}
