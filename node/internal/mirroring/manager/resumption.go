package manager

// A promotion must leave each group where it skips no input; see package unread. The copied offsets may be much older
// than the source's, and the log start may have passed them. Queries with a [Resumption] have three uses:
//
//	before a forced promotion  the coordinators name the groups below the log start, and each partition's slowest group
//	                           the leaders say which limits would soon remove that group's records
//	before any promotion ends  the coordinators raise the offsets to the log start

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/groups/unread"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// resumptionBytesMax limits the estimated size of a Resumption, because a Query must fit in a small request.
const resumptionBytesMax = 40 << 10

// resumeStep says what a Resumption asks for.
type resumeStep string

const (
	compareCopies resumeStep = "compare" // the offsets are log starts
	raiseCopies   resumeStep = "raise"   // the same
	liftLimits    resumeStep = "lift"    // the offsets are those of the slowest groups
)

// byPartition holds a value for some partitions of some topics.
type byPartition[V any] map[string]map[int32]V

func (m byPartition[V]) set(topic string, partition int32, v V) {
	if m[topic] == nil {
		m[topic] = map[int32]V{}
	}
	m[topic][partition] = v
}

// Resumption is a part of a Query. Seedlog up to 0.5.0 ignores it.
type Resumption struct {
	Step    resumeStep
	Offsets byPartition[int64]
}

// Resumed is the part of a Report that answers a Resumption.
type Resumed struct {
	// Gone describes the groups below the log start, by topic. Slowest has each partition's lowest offset after a raise.
	Gone    map[string][]string
	Slowest byPartition[unread.Position]
	Lifted  byPartition[map[string]string]
}

func (r *Resumed) noteOffset(topic string, at unread.Position) {
	if old, ok := r.Slowest[topic][at.Partition]; !ok || at.Offset < old.Offset {
		r.Slowest.set(topic, at.Partition, at)
	}
}

func newResumed() *Resumed {
	return &Resumed{map[string][]string{}, byPartition[unread.Position]{}, byPartition[map[string]string]{}}
}

// resumer sends and serves the queries with a Resumption.
type resumer struct{ *broker }

// prepare returns the change that forces the promotion of each mirror, and what the operator must know of its groups.
// A result's Waiting is set if a broker has not answered.
func (r resumer) prepare(t *task.T, links []*link.Link, until clock.Instant) (changes []link.Change, results map[string]*mirror.Topic) {
	all := r.gather(t, links, until)
	groups, waiting := r.ask(t, links, compareCopies, logStarts(links, all), until)
	slowest := byPartition[int64]{}
	for topic, positions := range groups.Slowest { //order: fills a map
		for _, at := range positions { //order: fills a map
			slowest.set(topic, at.Partition, at.Offset)
		}
	}
	leaders, failure := r.ask(t, links, liftLimits, slowest, until)
	results = map[string]*mirror.Topic{}
	for _, l := range links {
		change, result := l.Change(link.ForcePromote), &mirror.Topic{Waiting: cmp.Or(waiting, failure)}
		results[l.Name], result.Omissions = result, groups.Gone[l.Name]
		var lift unread.Lift
		for _, p := range all.partitions(l) {
			if p.LogStart < 0 {
				result.Waiting = fmt.Sprintf("partition %d is %s: %s", p.Index, p.Condition, p.Detail)
			}
			lift.Add(groups.Slowest[l.Name][p.Index], leaders.Lifted[l.Name][p.Index])
		}
		if len(lift.Settings) > 0 {
			result.Notes = append(result.Notes, lift.Text(l.Settings.Map()))
			change.Settings = lift.Settings
		}
		if result.Waiting == "" {
			changes = append(changes, change)
		} else {
			result.Findings = mirror.Findings{} // they may be incomplete or change
		}
	}
	return changes, results
}

// raise has the coordinators raise the offsets to the log starts. It returns why they could not, or "".
func (r resumer) raise(t *task.T, links []*link.Link, all reports, until clock.Instant) (waiting string) {
	_, waiting = r.ask(t, links, raiseCopies, logStarts(links, all), until)
	return waiting
}

func logStarts(links []*link.Link, all reports) byPartition[int64] {
	starts := byPartition[int64]{}
	for _, l := range links {
		for _, p := range all.partitions(l) {
			starts.set(l.Name, p.Index, p.LogStart)
		}
	}
	return starts
}

// ask sends the offsets to all brokers, in as many queries as they need, and merges the answers. It fails unless the
// brokers agree on the coordinators, so that no group is left out.
func (r resumer) ask(t *task.T, links []*link.Link, step resumeStep, offsets byPartition[int64], until clock.Instant) (all *Resumed, failure string) {
	all = newResumed()
	for _, part := range splitOffsets(offsets) {
		coordinators := link.Leadership(r.Image().Topic(meta.OffsetsTopic))
		asked := filter(links, func(l *link.Link) bool { return part[l.Name] != nil })
		answers := r.query(t, r.slow, Query{Resume: &Resumption{step, part}}, asked, until)
		failure = answers.failure()
		if failure != "" {
			return all, failure
		}
		for _, report := range filter(answers, func(report Report) bool { return report.Resumed != nil }) {
			if report.Coordinators != coordinators {
				return all, "a group coordinator of this cluster has moved"
			}
			all.add(report.Resumed)
		}
	}
	return all, ""
}

func splitOffsets(offsets byPartition[int64]) (parts []byPartition[int64]) {
	const partitionBytes = 32
	room := 0
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		room -= 2*len(topic) + partitionBytes
		for _, partition := range slices.Sorted(maps.Keys(offsets[topic])) {
			room -= partitionBytes
			if room < 0 {
				parts, room = append(parts, byPartition[int64]{}), resumptionBytesMax
			}
			parts[len(parts)-1].set(topic, partition, offsets[topic][partition])
		}
	}
	return parts
}

func (r *Resumed) add(more *Resumed) {
	for topic, texts := range more.Gone { //order: each is changed by itself
		r.Gone[topic] = append(r.Gone[topic], texts...)
	}
	for topic, positions := range more.Slowest { //order: each is changed by itself
		for _, at := range positions { //order: each is changed by itself
			r.noteOffset(topic, at)
		}
	}
	for topic, partitions := range more.Lifted { //order: each is changed by itself
		for partition, settings := range partitions { //order: each is changed by itself
			r.Lifted.set(topic, partition, settings)
		}
	}
}
