package check

import (
	"seedlog/scenarios/check/answers"
	"seedlog/scenarios/check/deadline"
	"seedlog/scenarios/check/effort"
	"seedlog/scenarios/check/promise"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
)

// promises runs the checks of four packages. Package promise verifies acknowledgements and state transitions as
// they happen, and package answers the errors, lists and lookups. Package deadline verifies documented time bounds,
// and package effort the bounds of background work.
// The checks of the audit trail and of topic policies start here too, because they need the same ledger.
type promises struct{ effort *effort.Watcher }

func (p *promises) Start(r *harness.Run) {
	l := ledger.New(r)
	tap := r.Wire()
	wasCut := promise.Watch(r, l, tap)
	answers.Watch(r, l, tap, wasCut)
	deadline.Watch(r, l, tap)
	p.effort = effort.Watch(r, l)
	watchAudit(r, l, tap)
	watchPolicies(r, l)
}

// BoundEffort starts only the checks of package effort, for a scenario that judges the rest as an application would. It must be
// called before the run creates its nodes.
func BoundEffort(r *harness.Run) *effort.Watcher { return effort.Watch(r, ledger.New(r)) }

func (*promises) Drill(r *harness.Run) { deadline.Drill(r) }

func (p *promises) Verify(*harness.Run) { p.effort.Stop() }
