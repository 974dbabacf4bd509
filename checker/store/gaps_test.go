package store

import "testing"

func TestOnlyTheKnownGapIsAccepted(t *testing.T) {
	const far = 1<<31 - 2
	p, _ := Parse("t-0", []File{
		{Name: logName(0, "log"), Data: join(batch(0, 2, 0, -1, -1), batch(far, 1, 0, -1, -1))},
		{Name: "leader-epoch-checkpoint", Data: []byte("0\n1\n0 0\n")},
	})
	for from, want := range map[int64]bool{2: true, 3: false} {
		a := NewArchive()
		a.AddGap(from, far, 0)
		if got := p.Restored(a).Recover(0, 0, true); (got.LogEndOffset == far+1) != want {
			t.Errorf("with the gap [%d, %d): the log ends at %d", from, far, got.LogEndOffset)
		}
	}
}
