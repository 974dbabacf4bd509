package unread

import (
	"fmt"
	"iter"
	"strings"
)

// rangesShown is the most ranges of offsets in one text.
const rangesShown = 8

// Gone collects the offsets that groups have yet to read, and that no longer exist. The zero value is empty.
type Gone struct {
	readers []reader // in the order of their first range
	ranges  map[reader][]string
}

type reader struct{ group, topic string }

// Add notes that the records of a topic from a position up to the offset "end" are gone.
func (g *Gone) Add(topic string, at Position, end int64) {
	r := reader{at.Group, topic}
	if g.ranges == nil {
		g.ranges = map[reader][]string{}
	}
	if g.ranges[r] == nil {
		g.readers = append(g.readers, r)
	}
	g.ranges[r] = append(g.ranges[r], fmt.Sprintf("%d to %d of partition %d", at.Offset, end-1, at.Partition))
}

// Texts yields a topic and a text for the operator, once for each group that skips records of that topic.
func (g *Gone) Texts() iter.Seq2[string, string] {
	return func(yield func(topic, text string) bool) {
		for _, r := range g.readers {
			ranges := g.ranges[r]
			list := strings.Join(ranges[:min(len(ranges), rangesShown)], ", ")
			if more := len(ranges) - rangesShown; more > 0 {
				list += fmt.Sprintf(" and %d more ranges", more)
			}
			text := fmt.Sprintf("group %.100q cannot read offsets %s, which are gone. It skips them, and its output for them may be missing", r.group, list)
			if !yield(r.topic, text) {
				return
			}
		}
	}
}
