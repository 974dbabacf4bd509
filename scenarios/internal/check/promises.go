package check

import (
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/ledger"
	"seedlog/scenarios/internal/promise"
	"seedlog/scenarios/internal/wiretap"
)

// promises checks acknowledgements and state transitions at the moment they are made.
type promises struct{}

func (promises) Start(r *harness.Run) {
	promise.Watch(r, ledger.New(r), wiretap.New(r.World))
}

func (promises) Verify(*harness.Run) {}
