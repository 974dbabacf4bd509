package groupclient

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// RunRestarts starts the streams application a few times under new group IDs. Each of two threads reports
// local state for half of the tasks, as after a restart, and must be assigned those tasks (KAFKA-20719).
func (g *Group) RunRestarts(t *task.T, e *client.Env) {
	for n := 0; n < 3 && !e.Enough() && !t.Stopping(); n++ {
		g.restart(t, groupLink(e, fmt.Sprint("restarted-", n)))
	}
}

func (g *Group) restart(t *task.T, l *link) {
	defer l.Close()
	reports := g.dealState(l.Env)
	for i, offsets := range reports {
		th := &thread{member: &member{link: l, g: g, ID: fmt.Sprint(l.key, "-", i)}, process: strconv.Itoa(i)}
		join := th.heartbeat(true)
		join.TaskOffsets = offsets
		if resp, code := l.call(t, join); code != 0 || resp.(*kmsg.StreamsGroupHeartbeatResponse).MemberEpoch != 1 {
			return // the initial rebalance delay is over or the join failed, so the first assignment will not include both threads
		}
	}
	t.Sleep(t.Now().Add(g.Session/4 + 100*time.Millisecond))
	resp, code := l.call(t, &kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: []string{l.key}})
	if code != 0 {
		return
	}
	// The group epoch is 3 after the two joins. Skip the check at any other epoch, because something else has then
	// changed the group. Take the threads' state from the response, because the coordinator may have changed, and
	// a new coordinator does not know what the threads reported.
	d := resp.(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	if d.Epoch != 3 || d.AssignmentEpoch != 3 || len(d.Members) != len(reports) {
		return
	}
	var reported, assigned [2][]string
	for i, m := range d.Members {
		reported[i], assigned[i] = stateAndTasks(m)
	}
	sameTasks := slices.Equal(slices.Sorted(slices.Values(slices.Concat(reported[:]...))), slices.Sorted(slices.Values(slices.Concat(assigned[:]...))))
	if sameTasks && !slices.Equal(reported[0], assigned[0]) {
		l.Rec.Failf(checker.OneOwnerPerPartition, l.key, "the threads have the state of the tasks %v, and get %v", reported, assigned)
	}
}

// dealState divides all tasks evenly and at random between two threads, and returns the task offsets that each
// thread reports.
func (g *Group) dealState(e *client.Env) (reports [2][]kmsg.TaskOffset) {
	var all []kmsg.TaskOffset
	for i, topic := range g.Topics {
		for index := range topic.Partitions {
			all = append(all, kmsg.TaskOffset{SubtopologyID: strconv.Itoa(i), Partition: index, Offset: e.Rand.Int64N(9)})
		}
	}
	for i, place := range e.Rand.Perm(len(all)) {
		reports[i%2] = append(reports[i%2], all[place])
	}
	return reports
}

// stateAndTasks returns two sorted lists of task names: those for which thread m has reported local state, and
// the active tasks in its target assignment.
func stateAndTasks(m kmsg.StreamsGroupDescribeResponseGroupMember) (reported, assigned []string) {
	for _, o := range m.TaskOffsets {
		reported = append(reported, fmt.Sprint(o.SubtopologyID, "_", o.Partition))
	}
	for _, ids := range m.TargetAssignment.ActiveTasks {
		for _, index := range ids.Partitions {
			assigned = append(assigned, fmt.Sprint(ids.SubtopologyID, "_", index))
		}
	}
	slices.Sort(reported)
	slices.Sort(assigned)
	return reported, assigned
}
