package ledger

import (
	"testing"

	"seedlog/node/meta"
)

// A sole replica lost the offsets 28 to 37 in a power loss. It now recovers an empty log that begins at 38.
func TestOnlyARecordedDeletionExplainsAnEmptiedLog(t *testing.T) {
	for deletedBelow, want := range map[int64]int64{38: 38, 30: 0, 0: 0} {
		log := new(Log)
		p := new(meta.Partition)
		p.Removals.DeletedBelow = deletedBelow

		log.noteEnd(p, 38)

		if log.Start != want {
			t.Errorf("with a deletion below %d, the log starts at %d, want %d", deletedBelow, log.Start, want)
		}
	}
}
