package deadline

import (
	"testing"
	"time"

	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/script"
)

// overdue gives a broker a deadline that it never meets, and pauses the broker at intervals of pauseEvery. It
// reports whether the missed deadline fails the run.
func overdue(t *testing.T, pauseEvery time.Duration) (failed bool) {
	ran := false
	harness.Execute(harness.Scenario{Name: "duty", Run: func(r *harness.Run) {
		w := newWatcher(r, ledger.New(r))
		script.Single(r, func(s *script.Script) {
			broker := s.Servers[0]
			w.start(broker, "a test", "late", time.Second, func() bool { return true })
			for elapsed := pollEvery; elapsed < 10*time.Second; elapsed += pollEvery {
				broker.Resume()
				if elapsed%pauseEvery == 0 {
					broker.Pause()
				}
				w.poll()
				s.World.Run(nil, pollEvery)
			}
			ran, failed = true, r.Rec.Failed()
		})
	}}, harness.Options{Seed: 1}, false)
	if !ran {
		t.Fatal("the broker did not start")
	}
	return failed
}

func TestADutyIsOverdueOnlyAfterAnUnbrokenCalm(t *testing.T) {
	if !overdue(t, 4*time.Second) {
		t.Error("a duty of 1 s is not overdue after 4 s of calm")
	}
	if overdue(t, 2*time.Second) {
		t.Error("a duty of 1 s is overdue although no calm outlasts it and its slack")
	}
}
