package quorum

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/sim/simdisk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/record"
)

// A follower validates all fetched batches before it appends any.
func TestFetchedRecordsAreChecked(t *testing.T) {
	onDisk(t, func(tk *task.T, d *simdisk.Mount) {
		id := formatted(t, tk, d)
		dir, log := openLog(t, tk, d)
		if _, err := log.AppendFollower(tk, batchAt(t, 0, 2, 3)); err != nil {
			t.Fatal(err)
		}
		state := checkpoint.QuorumState{LeaderID: -1, LeaderEpoch: 4, VotedID: -1, DataVersion: 1}
		if err := checkpoint.WriteQuorumState(tk, d, log.Path()+"/quorum-state", state); err != nil {
			t.Fatal(err)
		}
		h, err := Open(tk, Env{RT: tk.Runtime(), Disk: d}, Config{NodeID: 1, Identity: id}, log, log.Path())
		if err != nil {
			t.Fatal(err)
		}
		good := slices.Concat(batchAt(t, 3, 2, 2), batchAt(t, 5, 4, 1))
		damaged := slices.Clone(good)
		damaged[len(damaged)-1] ^= 1
		voters, err := record.AppendControlBatch(nil, 3, 3, 1, record.VotersValue{Voters: []record.Voter{{ID: 7}}})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			name     string
			b        []byte
			whole    int // bytes accepted, or 0 for an error
			controls int
		}{
			{"good", good, len(good), 0},
			{"cut in the second batch", good[:len(good)-1], len(batchAt(t, 3, 2, 2)), 0},
			{"voters", voters, len(voters), 1},
			{"cut in the first batch", good[:70], 0, 0},
			{"nothing", nil, 0, 0},
			{"damaged", damaged, 0, 0},
			{"from before the end", batchAt(t, 1, 2, 2), 0, 0},
			{"across the end", batchAt(t, 2, 2, 2), 0, 0},
			{"a gap", batchAt(t, 4, 2, 2), 0, 0},
			{"an old epoch", batchAt(t, 3, 1, 2), 0, 0},
			{"a later leader's", batchAt(t, 3, 5, 2), 0, 0},
			{"epochs that fall", slices.Concat(batchAt(t, 3, 4, 1), batchAt(t, 4, 3, 1)), 0, 0},
			{"garbage", bytes.Repeat([]byte{0x5a}, 500), 0, 0},
		} {
			got, controls, err := h.loop.checkFetched(c.b)
			if len(got) != c.whole || len(controls) != c.controls || (err == nil) != (c.whole > 0) ||
				errors.Is(err, errOtherHistory) != (c.name == "across the end") {
				t.Errorf("%s: %d bytes, %d controls, %v", c.name, len(got), len(controls), err)
			}
		}
		if err := dir.Close(tk); err != nil {
			t.Error(err)
		}
	})
}
