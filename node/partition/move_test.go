package partition

import (
	"testing"
)

// batchLog is a log in which every batch has one offset. epochs[i] is the leader epoch of offset start+i.
type batchLog struct {
	start  int64
	epochs []int32
}

// EndOffsetForEpoch implements EpochCache.
func (l *batchLog) EndOffsetForEpoch(e int32) (int32, int64) {
	found, end := int32(-1), int64(-1)
	for i, x := range l.epochs {
		if x <= e {
			found, end = x, l.start+int64(i)+1
		}
	}
	return found, end
}

// In a move between log directories, the copy counts as caught up once it reaches the offset at which the
// source log ended at the previous call of Move.Next. The copy would never reach the current end of a busy
// log.
func TestAMoveIsAnnouncedAtThePreviousLogEnd(t *testing.T) {
	var m Move
	epochs := &batchLog{epochs: []int32{0, 0, 0, 0, 0, 0}}
	step := func(end, copied int64, assigned bool, want MoveStep) {
		t.Helper()
		d := m.Next(Original{LogEnd: end, Epoch: 0, EpochEnd: end}, Copied{LogEnd: copied, LatestEpoch: 0}, epochs, assigned)
		if d.Step != want {
			t.Fatalf("log to %d, copy to %d: %s, want %s", end, copied, d, want)
		}
	}
	step(10, 5, false, MoveCopy)
	step(15, 9, false, MoveCopy)
	step(18, 15, false, MoveAnnounce)
	step(18, 18, false, MoveAwait)
	step(30, 18, true, MoveSwap)
	step(40, 20, true, MoveCopy)
	step(41, 40, true, MoveSwap)
	if !m.Abandon() || m.Announced() || m.Abandon() {
		t.Fatal("an announced move was abandoned")
	}
	step(50, 45, true, MoveCopy)
	step(50, 50, true, MoveAnnounce)
}

// A crash during a move between log directories can leave both the source log and its copy. They were equal
// when the copy replaced the source, so Newer must choose the log that has changed since.
func TestTheNewerOfTwoLogsIsChosen(t *testing.T) {
	base := Held{LatestEpoch: 3, LogEnd: 100, LogStart: 10}
	with := func(edit func(h *Held)) Held { h := base; edit(&h); return h }
	for _, c := range []struct {
		what string
		a, b Held
	}{
		{"a later epoch, though shorter", with(func(h *Held) { h.LatestEpoch, h.LogEnd = 4, 90 }), base},
		{"longer", with(func(h *Held) { h.LogEnd = 101 }), with(func(h *Held) { h.Assigned = true })},
		{"emptied above the other's end, and without epochs", Held{LatestEpoch: -1, LogEnd: 120, LogStart: 120}, base},
		{"deleted from", with(func(h *Held) { h.LogStart = 20 }), base},
		{"assigned, beside a copy without its first segment", with(func(h *Held) { h.Assigned = true }), with(func(h *Held) { h.LogStart = 20 })},
		{"assigned", with(func(h *Held) { h.Assigned = true }), base},
		{"assigned and damaged", with(func(h *Held) {
			h.Assigned = true
			h.Damaged = true
			h.LogEnd = 0
		}), base},
	} {
		if !Newer(c.a, c.b) || Newer(c.b, c.a) {
			t.Errorf("%s: %v against %v", c.what, Newer(c.a, c.b), Newer(c.b, c.a))
		}
	}
	if Newer(base, base) {
		t.Error("a log is newer than itself")
	}
}
