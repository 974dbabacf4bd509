package chaos

import (
	"context"
	"fmt"
	"time"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/node/meta"
)

const (
	leaderPoll   = 100 * time.Millisecond
	findingsPoll = time.Second
	// leaderChangesMax is how many simultaneous leader changes are listed one by one.
	leaderChangesMax = 12
)

// watchLeaders adds the leader changes of the application's topics to the timeline until ctx ends.
func (r *Runner) watchLeaders(ctx context.Context) {
	for before := r.cluster.Image(); backoff.Sleep(ctx, leaderPoll); {
		if after := r.cluster.Image(); after != before {
			r.noteLeaderChanges(before, after)
			before = after
		}
	}
}

func (r *Runner) noteLeaderChanges(before, after *meta.Image) {
	changes := 0
	for topic := range after.Topics() {
		if isCoordinatorTopic(topic.Name) {
			continue
		}
		for i, p := range topic.Partitions {
			old := before.Partition(topic.ID, int32(i))
			if old == nil || old.Leader == p.Leader {
				continue
			}
			changes++
			if changes <= leaderChangesMax {
				r.timeline.Add(timeline.LeaderChange, fmt.Sprintf("partition %d of topic %q: from %s to %s", i, topic.Name, leaderName(old), leaderName(p)))
			}
		}
	}
	if changes > leaderChangesMax {
		r.timeline.Add(timeline.LeaderChange, fmt.Sprintf("%d partitions in all changed their leader", changes))
	}
}

func leaderName(p *meta.Partition) string {
	if p.Leader == meta.NoLeader {
		return "no leader"
	}
	return fmt.Sprint("node ", p.Leader)
}

// watchFindings updates the timeline's findings until ctx ends. A check reads logs and holds back the next
// fault, so checks run only while the timeline has a reader, and for at most a tenth of the time.
func (r *Runner) watchFindings(ctx context.Context) {
	for pause := findingsPoll; backoff.Sleep(ctx, pause); {
		if !r.timeline.WantsFindings() {
			continue
		}
		resume := r.Suspend()
		began := time.Now()
		found, unchecked := r.cluster.Report(ctx, time.Time{})
		resume()
		pause = max(findingsPoll, 9*time.Since(began))
		var findings []timeline.Finding
		for _, f := range found {
			findings = append(findings, timeline.Finding{Kind: string(f.Kind), ClientID: f.ClientID, Problem: f.Problem, Remedy: f.Remedy})
		}
		r.timeline.SetFindings(findings, unchecked)
	}
}
