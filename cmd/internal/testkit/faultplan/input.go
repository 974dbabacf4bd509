package faultplan

import (
	"cmp"
	"slices"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

// lane is a partition that the application reads.
type lane struct {
	testcluster.Partition
	// The application may fetch up to limit. The next target begins at planned, which does not depend on timing.
	limit, planned int64
	// reader has got the records up to fetched.
	reader             moment.Owner
	fetched, committed int64
}

// input knows which topics the application reads, and how far.
type input struct {
	Config
	lanes   []*lane  // sorted
	written []string // the topics that the application writes
	fed     []string // the topics that outsiders write, in the order of their first records
}

// lane returns nil for a partition that the application has not asked for. The index is where it belongs.
func (in *input) lane(p testcluster.Partition) (*lane, int) {
	i, found := slices.BinarySearchFunc(in.lanes, p, func(l *lane, p testcluster.Partition) int {
		return cmp.Or(cmp.Compare(l.Topic, p.Topic), cmp.Compare(l.Index, p.Index))
	})
	if !found {
		return nil, i
	}
	return in.lanes[i], i
}

func (in *input) note(e moment.Event) {
	if e.Owner == moment.Outsider {
		if e.Step == moment.Sending && !slices.Contains(in.fed, e.Topic) {
			in.fed = append(in.fed, e.Topic)
		}
		return
	}
	if e.Step == moment.Sending && !slices.Contains(in.written, e.Topic) {
		in.written = append(in.written, e.Topic)
	}
	l, i := in.lane(e.Where())
	if l == nil && e.Step == moment.Positioned {
		l = &lane{Partition: e.Where()}
		in.lanes = slices.Insert(in.lanes, i, l)
	}
	switch {
	case l == nil:
	case e.Step == moment.Committed:
		l.committed = max(l.committed, e.To)
	case e.Step == moment.Positioned || e.Step == moment.Fetched:
		l.reader = e.Owner
		l.fetched = e.To
		l.limit = max(l.limit, e.To)
		l.planned = max(l.planned, e.To)
	}
}

func (in *input) reads(topic string) bool {
	return slices.ContainsFunc(in.lanes, func(l *lane) bool { return l.Topic == topic })
}

// paces reports whether the records of a topic are held back. Without an expectation, that is only the topic that the
// input began to write last. The earlier ones may be tables, which the application needs whole.
func (in *input) paces(topic string) bool {
	if !in.Service || len(in.Inputs) > 0 {
		return in.Service && slices.Contains(in.Inputs, topic)
	}
	for _, fed := range slices.Backward(in.fed) {
		if in.reads(fed) {
			return fed == topic
		}
	}
	return false
}

func (in *input) pacedLanes() []*lane {
	return slices.DeleteFunc(slices.Clone(in.lanes), func(l *lane) bool { return !in.paces(l.Topic) })
}

// isOutput reports whether the application's records in a topic are the results of its work.
func (in *input) isOutput(topic string) bool {
	if len(in.Outputs) > 0 {
		return slices.Contains(in.Outputs, topic)
	}
	return !in.reads(topic)
}

// readsBack reports whether the application passes records to itself through a topic, as through a retry topic.
func (in *input) readsBack(topic string) bool {
	return slices.Contains(in.written, topic) && in.reads(topic)
}
