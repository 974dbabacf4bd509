package workload

import (
	"time"

	"seedlog/scenarios/client/asker"
	"seedlog/scenarios/harness"
)

// drawAskers gives each broker an asker, in all runs with churn and in a third of the others. With churn, the askers are busy during the
// bursts, when the brokers' roles change.
func drawAskers(r *harness.Run, c *Clients) {
	rng := r.Rand("askers")
	if r.Churn == nil && rng.IntN(3) > 0 {
		return
	}

	known := new(asker.Known)
	for _, s := range r.BrokerNodes {
		e, group := r.Env(time.Second)
		e.Addr = s.Addr()
		e.Pace = r.Pace(rng, 10*time.Millisecond, 200*time.Millisecond)
		a := &asker.Asker{Known: known, Wanted: func() bool { return true }, Budget: 100}
		if r.Churn != nil {
			e.Pace = harness.LogUniform(rng, r.Churn.Pace/8, r.Churn.Pace)
			a.Wanted = func() bool { return r.Churn.Bursting }
			a.Budget = 500
		}
		a.Env = e
		c.Add(group, "asker at "+s.Name, a.Run)
	}
}
