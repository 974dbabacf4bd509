package replica

import (
	"fmt"
	"testing"
	"time"

	"seedlog/node/meta"
)

// The logs of several topics are created at once, and in any order.
func TestEachOfManyNewTopicsSpreadsOverTheDirectories(t *testing.T) {
	const topics = 3 * backlogBatch
	withDirs(t, [2]string{t.TempDir(), t.TempDir()}, "", meta.Empty(), func(h *host) {
		h.apply(&meta.NoOpRecord{}) // the replicas of the first image are not new
		var bodies []meta.Body
		for id := range byte(topics) {
			topic := topicOf(fmt.Sprint("t", id), id+1, 0)
			second := *topic[1].(*meta.PartitionRecord)
			second.PartitionID = 1
			bodies = append(append(bodies, topic...), &second)
		}
		h.apply(bodies...)

		for id := range byte(topics) {
			h.m.AwaitLogs(h.tk, meta.UUID{id + 1}, h.tk.Now().Add(time.Minute))
			first, hasFirst := h.m.PlaceOf(Key{meta.UUID{id + 1}, 0})
			second, hasSecond := h.m.PlaceOf(Key{meta.UUID{id + 1}, 1})
			if !hasFirst || !hasSecond || first == second {
				t.Errorf("the partitions of topic %d are in %v (%v) and %v (%v)", id, first, hasFirst, second, hasSecond)
			}
		}
	})
}
