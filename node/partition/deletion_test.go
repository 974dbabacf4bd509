package partition

import "testing"

// endsAt is an EpochCache in which every requested epoch ends at the same offset.
type endsAt int64

func (end endsAt) EndOffsetForEpoch(e int32) (int32, int64) { return e, int64(end) }

func TestADeletionSparesRecordsOfLaterEpochs(t *testing.T) {
	for _, c := range []struct {
		lastEpoch int32
		end       endsAt
		want      int64
	}{{-1, -1, 100}, {5, 40, 100}, {6, 150, 100}, {6, 40, 40}} {
		if got := DeletedBelow(100, 5, c.lastEpoch, c.end); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
