package groupclient

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/groups"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// convergeWithin is how long after the end of the faults the group must have handed out every partition.
const convergeWithin = 4 * time.Minute

// Group is the state that the simulated members of one group share: their settings and what they have
// observed.
type Group struct {
	Topics  []*client.Topic
	Session time.Duration
	// Interval bounds the usual time between two heartbeats.
	Interval time.Duration
	// ClassicPercent is the percentage of members that use the classic protocol.
	ClassicPercent int

	History groups.Membership
	// Stuck describes why the group did not converge, or is empty.
	Stuck string

	members  []*member // each client's current member
	finished bool
	streams  bool // the members are the threads of a streams group
	// repartitions is set if a streams topology has a repartition topic.
	repartitions bool
	// created is the event number at which Create committed the group's first offset.
	created int64
	// observations holds what the members saw. Check adds them to History at the end of the run, because only then
	// is it known which of them a permitted data loss has invalidated.
	observations []observation
}

// Create creates the group by committing an offset, which keeps the group and its epoch alive while it has no
// members. It first enables the consumer protocol by raising group.version to 1, because a cluster that an old
// release created has level 0.
func (g *Group) Create(t *task.T, e *client.Env) {
	g.History.Group = "mixed" + idSuffix
	l := groupLink(e, g.History.Group)
	defer l.Close()
	upgrade := wire.UpdateFeature(0, 5*time.Second, "group.version", 1, 0)
	for _, req := range []kmsg.Request{upgrade, commitRequest(wire.Outsider(l.key), 9, 0, partition{Topic: g.Topics[0]})} {
		for !t.Stopping() && !l.succeeds(t, req) {
			l.sleep(t, time.Second)
		}
	}
	g.created = int64(e.Rec.Stamp())
}

// observation is something that a member saw. The field "at" is the event number (history.Stamp) of that
// moment, and "born" is the event number of the member's start.
type observation struct {
	born, at int64
	add      func()
	// regressed means that the coordinator reported a lower epoch than the member already had.
	regressed bool
}

// Check verifies the members' observations. It skips an observation if the group's __consumer_offsets
// partition lost records since the member started, because the member may then know more than the coordinator.
func (g *Group) Check(losses checker.Losses) (v checker.Verdict) {
	v.Count(checker.Ownership, len(g.observations))
	for _, o := range g.observations {
		switch {
		case losses.Between(o.born, o.at):
			v.Excuse(checker.Ownership, checker.LossWindow)
		case o.regressed && losses.Overlap(g.created, g.created): // the offset from Create was lost, so the group may have been deleted while empty
			v.Excuse(checker.Ownership, checker.RestartedGroup)
		default:
			o.add()
		}
	}
	v.Merge(g.History.Check())
	return v
}

// Supervise adds partitions to the topics during the fault phase. Afterwards it waits until the group has
// converged, and then lets the members exit.
func (g *Group) Supervise(t *task.T, e *client.Env) {
	l := groupLink(e, g.History.Group)
	defer l.Close()
	for additions := l.Rand.IntN(3); !e.Enough() && !t.Stopping(); l.sleep(t, 2*time.Second) {
		if additions > 0 && l.OneIn(5) {
			additions--
			g.addPartition(t, l)
		}
	}
	for until := t.Now().Add(convergeWithin); g.pending() != "" && !t.Stopping(); l.sleep(t, 200*time.Millisecond) {
		if t.Now() > until {
			g.Stuck = g.pending()
			break
		}
	}
	g.finished = true
}

func (g *Group) addPartition(t *task.T, l *link) {
	topic := g.Topics[l.Rand.IntN(len(g.Topics))]
	if g.streams { // Topics[0] must not grow, because it must have as many partitions as its changelog topic.
		topic = g.Topics[1]
	}
	count := topic.Partitions + 1
	if _, code := l.call(t, wire.CreatePartitions(3, 5*time.Second, topic.Name, count)); code == 0 || code == kerr.InvalidPartitions.Code {
		topic.Partitions = count
	}
}

func (g *Group) partitions() []partition { return client.PartitionsOf(g.Topics...) }

// pending describes why the group has not converged, or returns "".
func (g *Group) pending() string {
	for _, m := range g.members {
		if m.Generation == 0 {
			return m.Name + " is not a member"
		}
	}
	for _, p := range g.partitions() {
		owners := 0
		want := 0
		for _, m := range g.members {
			if slices.Contains(m.topics, p.Topic.Name) {
				want = 1
			}
			if slices.Contains(m.Owned, p) {
				owners++
			}
		}
		if owners != want {
			return fmt.Sprintf("%v has %d owners instead of %d", p, owners, want)
		}
	}
	return ""
}
