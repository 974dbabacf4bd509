package linear

import (
	"strings"

	"github.com/anishathalye/porcupine"
)

// Visualize returns porcupine's HTML view of the history that a violation is about, or "" if that
// history is linearizable. where is the violation's Where.
func Visualize(where string, topics []TopicOp, offsets []OffsetOp, logs []LogOp) (string, error) {
	var page strings.Builder
	for _, p := range []problem{topicsProblem(topics), offsetsProblem(offsets), logsProblem(logs)} {
		if p.what != where {
			continue
		}
		for _, part := range p.model.Partition(p.history) {
			if result, info := porcupine.CheckOperationsVerbose(p.model, part, searchLimit); result == porcupine.Illegal {
				err := porcupine.Visualize(p.model, info, &page)
				return page.String(), err
			}
		}
	}
	return "", nil
}
