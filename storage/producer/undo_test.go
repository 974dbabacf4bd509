package producer_test

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/storage/producer"
)

// After Undo, a state equals one that has never seen the truncated batches.
func TestUndoLeavesTheStateOfTheShorterLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var writes []func(*producer.State) // one for each offset
		s, hw := producer.NewState(0), 0
		s.OnHighWatermark(0)
		write := func(t *rapid.T) {
			id := rapid.Int64Range(0, 4).Draw(t, "id")
			epoch := rapid.Int16Range(0, 1).Draw(t, "epoch")
			offset := s.End()
			a := producer.Append{ProducerID: id, Epoch: epoch, FirstOffset: offset, LastOffset: offset, MaxTimestamp: offset, Transactional: id > 1}
			if e, ok := s.Entry(id); ok {
				a.FirstSeq, a.LastSeq = e.LastSeq()+1, e.LastSeq()+1
			}
			apply := func(s *producer.State) { s.Apply(&a) }
			if id > 1 && rapid.Bool().Draw(t, "marker") {
				apply = func(s *producer.State) {
					s.ApplyMarker(&producer.Marker{ProducerID: id, Epoch: epoch, Offset: offset, Timestamp: offset})
				}
			}
			apply(s)
			writes = append(writes, apply)
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": write, "write more": write,
			"commit": func(t *rapid.T) {
				hw = rapid.IntRange(hw, len(writes)).Draw(t, "hw")
				s.OnHighWatermark(int64(hw))
			},
			"truncate": func(t *rapid.T) {
				end, clone := rapid.IntRange(0, len(writes)).Draw(t, "end"), s.Clone()
				before := clone.FullSnapshot()
				if undone := s.Undo(int64(end)); undone != (end >= hw) {
					t.Fatalf("Undo(%d) is %v at high watermark %d", end, undone, hw)
				} else if undone {
					writes = writes[:end]
				}
				if !bytes.Equal(clone.FullSnapshot(), before) {
					t.Fatal("Undo has changed a clone")
				}
			},
			"": func(t *rapid.T) {
				want := producer.NewState(0)
				for _, apply := range writes {
					apply(want)
				}
				want.OnHighWatermark(int64(hw))
				got, _ := s.FirstUnstable()
				unstable, _ := want.FirstUnstable()
				sameProducers := bytes.Equal(s.FullSnapshot(), want.FullSnapshot()) && slices.Equal(s.Ongoing(), want.Ongoing())
				if !sameProducers || got != unstable || s.End() != want.End() {
					t.Fatalf("got %+v, unstable from %d\nwant %+v, unstable from %d", s.Entries(), got, want.Entries(), unstable)
				}
			},
		})
	})
}

func TestUndoRefusesWhatItCannotTakeBack(t *testing.T) {
	for _, c := range []struct {
		name string
		then func(*log)
	}{
		{"expiry", func(l *log) { l.s.Expire(1<<40, 1) }},
		{"state of another replica", func(l *log) { l.s.Merge(producer.NewState(0)) }},
		{"compacted offsets", func(l *log) { l.s.SetEnd(5) }},
		{"2,000 more batches", func(l *log) {
			for id := range int64(2000) {
				l.must(2+id, 0, 0, 1)
			}
		}},
	} {
		l := newLog(t)
		l.s.OnHighWatermark(0)
		l.must(1, 0, 0, 1)
		c.then(l)
		if l.s.Undo(0) {
			t.Errorf("Undo succeeds after %s", c.name)
		}
	}
}
