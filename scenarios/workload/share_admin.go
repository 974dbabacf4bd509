package workload

import (
	"math"
	"math/rand/v2"
	"time"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/shareclient"
	"seedlog/scenarios/harness"
)

// shareAdmins joins, alters and deletes share groups, in the runs in which the shareState workload is active.
type shareAdmins struct {
	admins  []*shareclient.Admin
	results []shareclient.AdminResult
	topic   *client.Topic
	losses  shareLosses
}

// shareCheckWithin is how long each step of a share group's final check may take. It allows for the group
// coordinator's longest retry back-off.
const shareCheckWithin = time.Minute

func (w *shareAdmins) setup(r *harness.Run, c *Clients, rng *rand.Rand, topic *client.Topic) {
	r.AddCheck(w)
	w.topic = topic
	w.losses.watch(r)
	for range 2 {
		e, tasks := r.Env(harness.LogUniform(rng, time.Second, 20*time.Second))
		a := &shareclient.Admin{Env: e, Topic: topic, Think: harness.LogUniform(rng, 100*time.Millisecond, 2*time.Second)}
		w.admins = append(w.admins, a)
		c.Add(tasks, "share-admin", a.Run)
	}
}

func (w *shareAdmins) checkGroups(r *harness.Run) {
	for _, a := range w.admins {
		r.Do("settle share groups", 30*shareCheckWithin, func(t *task.T, e *client.Env) {
			w.results = append(w.results, a.CheckGroups(t, *e, shareCheckWithin)...)
		})
	}
}

// Start implements harness.Check.
func (*shareAdmins) Start(*harness.Run) {}

// Verify implements harness.Check.
func (w *shareAdmins) Verify(r *harness.Run) {
	for _, result := range w.results {
		r.Count(checker.ShareState, 1)
		switch {
		case result.Failure == "":
		case len(result.Wrong) == 0:
			r.Failf(checker.Liveness, result.Group, "%s", result.Failure)
		case w.explainedByLoss(r, result):
			r.Excuse(checker.ShareState, checker.LossWindow)
		default:
			r.Failf(checker.ShareStateDurable, result.Group, "%s", result.Failure)
		}
	}
}

// explainedByLoss reports whether a permitted loss of records (checker.Loss) explains every entry of
// result.Wrong. The loss must affect records written since the partition's offset was last set, in the log of
// either the share state or the group. The group's log counts because a group that loses records may forget a
// topic, or delete its state again.
func (w *shareAdmins) explainedByLoss(r *harness.Run, result shareclient.AdminResult) bool {
	for _, wrong := range result.Wrong {
		losses := append(w.losses.of(r, result.Group, w.topic, wrong.Partition), r.GroupLosses(result.Group)...)
		if !losses.Overlap(wrong.Since, math.MaxInt64) {
			return false
		}
	}
	return true
}
