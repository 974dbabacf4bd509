// Package linear uses the Porcupine library to check the linearizability of topic metadata and committed
// offsets.
//
// An operation's interval is closed and given in event numbers. An operation with an unknown outcome is
// modeled as never returning. A search that times out counts as a violation. The time limit is far above the
// usual search time, so that machine load does not change a verdict.
package linear

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"seedlog/checker"
)

// searchLimit is the wall-clock timeout of a search. Checking the histories of a run normally takes
// milliseconds.
const searchLimit = 60 * time.Second

// Never is the Return event number of an operation whose outcome stayed unknown.
const Never = int64(1) << 62

// TopicOp is one operation on one topic name.
type TopicOp struct {
	Client         int
	Topic          string
	Invoke, Return int64
	Kind           TopicKind
	// Unknown means that there was no response, so the operation may or may not have taken effect.
	Unknown bool
	// Exists is whether the topic existed, according to a rejected create or delete, or to a describe.
	Exists     bool
	OK         bool
	ID         [16]byte // the topic ID that a successful create or describe returned
	Partitions int32    // the partition count that was requested, or that a describe returned
}

// TopicKind is the kind of a TopicOp.
type TopicKind uint8

const (
	CreateTopic TopicKind = iota
	DeleteTopic
	CreatePartitions
	DescribeTopic
)

type topicState struct {
	exists     bool
	id         [16]byte
	partitions int32
}

// topicsModel models a topic as absent, or as present with an id and a partition count.
func topicsModel() porcupine.Model {
	return porcupine.Model{
		Partition: func(h []porcupine.Operation) [][]porcupine.Operation {
			return split(h, func(o porcupine.Operation) string { return o.Input.(TopicOp).Topic })
		},
		Init:              func() any { return topicState{} },
		Step:              func(state, in, _ any) (bool, any) { return stepTopic(state.(topicState), in.(TopicOp)) },
		DescribeOperation: func(in, _ any) string { return fmt.Sprintf("%+v", in) },
	}
}

func stepTopic(s topicState, op TopicOp) (bool, any) {
	switch op.Kind {
	case CreateTopic:
		switch {
		case op.OK:
			return !s.exists, topicState{true, op.ID, op.Partitions}
		case op.Unknown && !s.exists:
			return true, topicState{true, op.ID, op.Partitions}
		case op.Unknown:
			return true, s
		}
		return s.exists == op.Exists, s
	case DeleteTopic:
		switch {
		case op.OK:
			return s.exists, topicState{}
		case op.Unknown:
			return true, topicState{}
		}
		return s.exists == op.Exists, s
	case CreatePartitions:
		grown := s
		grown.partitions = op.Partitions
		switch {
		case op.OK:
			return s.exists && op.Partitions > s.partitions, grown
		case op.Unknown && s.exists && op.Partitions > s.partitions:
			return true, grown
		}
		return true, s
	}
	if !op.Exists {
		return !s.exists, s
	}
	// If the response to the create was lost, this is the first operation that shows the id.
	if s.exists && s.id == ([16]byte{}) {
		s.id = op.ID
	}
	return s.exists && s.id == op.ID && s.partitions == op.Partitions, s
}

// CheckTopics checks that a history of topic operations is linearizable.
func CheckTopics(ops []TopicOp) checker.Verdict {
	v := topicsProblem(ops).check()
	for _, o := range ops {
		if !o.Unknown {
			v.Count(checker.TopicOrder, 1)
		}
	}
	return v
}

func topicsProblem(ops []TopicOp) problem {
	var h []porcupine.Operation
	for _, o := range ops {
		h = append(h, operation(o.Client, o, o.Invoke, o.Return, o.Unknown))
	}
	return problem{topicsModel(), h, "topic metadata"}
}

// OffsetOp is one commit or fetch of a committed offset.
type OffsetOp struct {
	Client         int
	Group          string
	Topic          string
	Partition      int32
	Invoke, Return int64
	Commit         bool
	Unknown        bool
	Offset         int64 // the offset that was committed or fetched; -1 if a fetch found none
	// ReplacedAt is set if a fetch went to a coordinator that had a successor since that time. The fetch may then
	// return the offset of that time.
	ReplacedAt int64

	// If fallback is not nil, this is not a client's operation. It marks a fault that was allowed to lose records,
	// after which the committed offset may be any of the values in *fallback.
	fallback *[]int64
	excused  bool
}

func (o OffsetOp) key() string { return fmt.Sprintf("%s/%s/%d", o.Group, o.Topic, o.Partition) }

// String formats the operation for the message of a violation.
func (o OffsetOp) String() string {
	return fmt.Sprintf("%s by client %d: %s, outcome unknown: %v", o.key(), o.Client, label(o, nil), o.Unknown)
}

// CheckOffsets checks that a history of committed offsets is linearizable, treating each (group, topic,
// partition) as a register. The history must not include refused commits, which had no effect.
func CheckOffsets(ops []OffsetOp) checker.Verdict {
	v := offsetsProblem(ops).check()
	for _, o := range ops {
		if !o.Unknown && o.fallback == nil {
			v.Count(checker.OffsetOrder, 1)
		}
		// Record in the statistics what went unchecked. A permitted loss (o.fallback) counts as one unchecked read,
		// because the read after it has several valid results.
		if o.excused || o.fallback != nil {
			v.Excuse(checker.OffsetOrder, checker.LossWindow)
		} else if o.ReplacedAt != 0 {
			v.Excuse(checker.OffsetOrder, checker.ReplacedLeader)
		}
	}
	return v
}

func offsetsProblem(ops []OffsetOp) problem {
	model := porcupine.Model{
		Partition: func(h []porcupine.Operation) [][]porcupine.Operation {
			return split(h, func(o porcupine.Operation) string { return o.Input.(OffsetOp).key() })
		},
		// The model's state is the committed offset, an int64. From a loss until the next fetch or commit, it is a
		// *[]int64 with the values that the offset may have fallen back to.
		Init: func() any { return int64(-1) },
		Step: func(state, in, _ any) (bool, any) {
			op := in.(OffsetOp)
			switch values, lost := state.(*[]int64); {
			case op.fallback != nil:
				return true, op.fallback
			case op.Commit:
				return true, op.Offset
			case lost:
				return slices.Contains(*values, op.Offset), op.Offset
			}
			return state.(int64) == op.Offset, state
		},
		DescribeOperation: func(in, _ any) string { return fmt.Sprintf("%+v", in) },
	}
	type value struct {
		key    string
		offset int64
	}
	read := map[value]bool{}
	for _, o := range ops {
		if !o.Commit && !o.Unknown {
			read[value{o.key(), o.Offset}] = true
		}
	}
	var h []porcupine.Operation
	for _, o := range ops {
		// Leave out commits with an unknown outcome whose value nobody fetched. They can always be linearized last,
		// and each would double the search time.
		unread := o.Commit && o.fallback == nil && !read[value{o.key(), o.Offset}]
		if (o.Unknown && (!o.Commit || unread)) || o.excused {
			continue
		}
		h = append(h, operation(o.Client, o, cmp.Or(o.ReplacedAt, o.Invoke), o.Return, o.Unknown))
	}
	return problem{model, h, "committed offsets"}
}

func operation(client int, in any, invoke, ret int64, unknown bool) porcupine.Operation {
	if unknown {
		ret = Never
	}
	return porcupine.Operation{ClientId: client, Input: in, Call: invoke, Return: ret}
}

// problem is the input of one linearizability check: a history, and the model to check it against.
type problem struct {
	model   porcupine.Model
	history []porcupine.Operation
	what    string
}

func (p problem) check() checker.Verdict {
	model := p.model
	what := p.what
	var v checker.Verdict
	for _, part := range model.Partition(p.history) {
		one := model
		one.Partition = nil
		switch porcupine.CheckOperationsTimeout(one, part, searchLimit) {
		case porcupine.Illegal:
			v.Failf(checker.Linearizable, what, "the history is not linearizable: %s", formatFailure(model, part))
		case porcupine.Unknown:
			v.Failf(checker.Linearizable, what, "the linearizability search gave up after %v on %d operations", searchLimit, len(part))
		}
	}
	return v
}

// formatFailure formats a history up to its first operation that cannot be linearized.
func formatFailure(model porcupine.Model, h []porcupine.Operation) string {
	one := model
	one.Partition = nil
	n := len(h)
	for k := 1; k < len(h); k++ {
		if porcupine.CheckOperationsTimeout(one, h[:k], searchLimit) == porcupine.Illegal {
			n = k
			break
		}
	}
	out := ""
	for _, o := range h[max(0, n-12):n] {
		out += fmt.Sprintf("\n  [%d, %d] %s", o.Call, o.Return, model.DescribeOperation(o.Input, nil))
	}
	return out
}

// split groups operations by key in the order of first appearance.
func split[Op any](h []Op, key func(Op) string) [][]Op {
	at := make(map[string]int)
	var out [][]Op
	for _, o := range h {
		k := key(o)
		i, ok := at[k]
		if !ok {
			i = len(out)
			at[k] = i
			out = append(out, nil)
		}
		out[i] = append(out[i], o)
	}
	return out
}
