package partitionmodel

import (
	"slices"

	"seedlog/node/partition"
	"seedlog/sim/model"
)

// Move is the randomized test of [partition.Move], which decides the steps of a replica's move between log
// directories.
var Move = model.Model{
	Name: "dir-move", Doc: "a future replica replaces its log only with the same records", Run: runMove, Cases: 100,
}

// batchLog is a log in which every batch has one offset. epochs[i] is the leader epoch of offset start+i.
type batchLog struct {
	start  int64
	epochs []int32
}

func (l *batchLog) end() int64 { return l.start + int64(len(l.epochs)) }

func (l *batchLog) latest() int32 {
	if len(l.epochs) == 0 {
		return -1
	}
	return l.epochs[len(l.epochs)-1]
}

// EndOffsetForEpoch implements EpochCache.
func (l *batchLog) EndOffsetForEpoch(e int32) (int32, int64) {
	found := int32(-1)
	end := int64(-1)
	for i, x := range l.epochs {
		if x <= e {
			found = x
			end = l.start + int64(i) + 1
		}
	}
	return found, end
}

func (l *batchLog) truncate(to int64) {
	if to < l.start {
		*l = batchLog{start: to}
	} else if to < l.end() {
		l.epochs = l.epochs[:to-l.start]
	}
}

func (l *batchLog) raise(to int64) {
	to = min(to, l.end())
	if to > l.start {
		l.epochs = l.epochs[to-l.start:]
		l.start = to
	}
}

func (l *batchLog) original(latest int32) partition.Original {
	o := partition.Original{LogStart: l.start, LogEnd: l.end()}
	o.Epoch, o.EpochEnd = l.EndOffsetForEpoch(latest)
	return o
}

func (l *batchLog) copied() partition.Copied {
	return partition.Copied{LogStart: l.start, LogEnd: l.end(), LatestEpoch: l.latest()}
}

// runMove appends to, truncates, restarts and deletes from a log while a future replica copies it. The future
// replica may replace the log only with the same records, and must do so within a bounded number of steps once
// the log stops changing. An epoch and an offset identify a record (I2), so comparing epochs is enough.
func runMove(t *model.T) {
	log := &batchLog{}
	copied := &batchLog{}
	var m partition.Move
	epoch := int32(0)
	assigned := false
	step := func() partition.MoveDecision {
		d := m.Next(log.original(copied.latest()), copied.copied(), copied, assigned)
		switch d.Step {
		case partition.MoveCopy:
			n := min(log.end()-copied.end(), 3)
			at := copied.end() - log.start
			copied.epochs = append(copied.epochs[:len(copied.epochs):len(copied.epochs)], log.epochs[at:at+n]...)
		case partition.MoveTruncate:
			if d.Offset >= copied.end() {
				t.Fatalf("truncating to %d at %d", d.Offset, copied.end())
			}
			copied.truncate(d.Offset)
		case partition.MoveRestart:
			*copied = batchLog{start: d.Offset}
		case partition.MoveRaise:
			copied.raise(d.Offset)
		}
		return d
	}
	t.Repeat(60, map[string]model.Action{
		"append": {Weight: 1, Do: func() {
			for range model.Range(t, "n", 1, 5) {
				log.epochs = append(log.epochs, epoch)
			}
		}},
		"next leader": {Weight: 1, Do: func() {
			log.truncate(model.Range[int64](t, "to", log.start, log.end()))
			epoch += int32(model.Range(t, "epochs", 1, 2))
		}},
		"delete": {Weight: 1, Do: func() { log.raise(model.Range[int64](t, "to", log.start, log.end())) }},
		"restart": {Weight: 1, Do: func() {
			*log = batchLog{start: model.Range[int64](t, "at", max(log.start-3, 0), log.end()+3)}
			epoch++
		}},
		"assign":  {Weight: 1, Do: func() { assigned = m.Announced() }},
		"abandon": {Weight: 1, Do: func() { m.Abandon(); assigned = false }},
		"crash": {Weight: 1, Do: func() {
			if m.Announced() {
				m = partition.Resumed()
			}
			checkNewer(t, log, epoch)
		}},
		"expire": {Weight: 1, Do: func() { checkExpiry(t) }},
		"follow": {Weight: 1, Do: func() { checkFollower(t, log, copied, epoch) }},
		"step": {Weight: 1, Do: func() {
			before := m.Announced()
			d := step()
			if d.Step == partition.MoveSwap && !(before && assigned) {
				t.Fatalf("swapped, announced %v, assigned %v", before, assigned)
			}
		}},
		"settle": {Weight: 1, Do: func() {
			for n := 0; ; n++ {
				if n > 200 {
					t.Fatalf("log [%d, %d) %v, copy [%d, %d) %v: no end", log.start, log.end(), log.epochs, copied.start, copied.end(), copied.epochs)
				}
				d := partition.Reconcile(log.original(copied.latest()), copied.copied(), copied)
				if d.Step == partition.MoveSwap {
					break
				}
				step()
			}
			if log.start != copied.start || !slices.Equal(log.epochs, copied.epochs) {
				t.Fatalf("log [%d, %d) %v, copy [%d, %d) %v", log.start, log.end(), log.epochs, copied.start, copied.end(), copied.epochs)
			}
		}},
	}, nil)
}

// checkNewer checks that a crash after the swap never brings back the old log, if the new one has changed since.
func checkNewer(t *model.T, old *batchLog, epoch int32) {
	used := &batchLog{old.start, slices.Clone(old.epochs)}
	if t.OneIn(2, "next leader") {
		used.truncate(model.Range(t, "to", used.start, used.end()))
		epoch++
	}
	used.epochs = append(used.epochs, epoch)
	assigned := t.OneIn(2, "metadata is current")
	a := partition.Held{LatestEpoch: used.latest(), LogStart: used.start, LogEnd: used.end(), Assigned: assigned}
	b := partition.Held{LatestEpoch: old.latest(), LogStart: old.start, LogEnd: old.end(), Assigned: !assigned}
	if !partition.Newer(a, b) || partition.Newer(b, a) {
		t.Fatalf("%+v must be newer than %+v", a, b)
	}
}

// checkFollower checks the rules for a follower whose log does not fit its leader's.
func checkFollower(t *model.T, leader, follower *batchLog, epoch int32) {
	local := partition.Replica{LogStart: follower.start, LogEnd: follower.end()}
	// After OFFSET_OUT_OF_RANGE, the follower moves to the nearest offset that the leader has.
	want := partition.Decision{Step: partition.AskAgain}
	if end := min(max(local.LogEnd, leader.start), leader.end()); end != local.LogEnd {
		want = partition.Decision{Step: map[bool]partition.Step{true: partition.Truncate, false: partition.RestartAt}[end < local.LogEnd], Offset: end}
	}
	if d := partition.AfterOffsets(local, leader.start, leader.end()); d != want {
		t.Fatalf("%+v is out of range: %v, want %v", local, d, want)
	}
	// A follower restarts at a batch that spans its log end, unless it would lose a record that is not deleted.
	first := local.LogEnd - model.Range[int64](t, "below", -1, 2)
	last := local.LogEnd + model.Range[int64](t, "above", -1, 2)
	restarts := first < local.LogEnd && local.LogEnd <= last && max(local.LogStart, leader.start) >= local.LogEnd
	if d := partition.AfterOffsetMismatch(local, leader.start, first, last); (d == partition.Decision{Step: partition.RestartAt, Offset: first}) != restarts {
		t.Fatalf("%+v gets the batch [%d, %d]: %v", local, first, last, d)
	}
	// A deletion applies to the records that were written up to its epoch, and to no later ones.
	offset := model.Range(t, "deleted below", 0, leader.end())
	in := model.Range(t, "in epoch", 0, epoch)
	below := partition.DeletedBelow(offset, in, leader.latest(), leader)
	for i, e := range leader.epochs {
		if o := leader.start + int64(i); (o < below) != (o < offset && e <= in) {
			t.Fatalf("the deletion ends at %d in %+v", below, *leader)
		}
	}
}
