package producer

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"

	"seedlog/storage/record"
)

const dayMs = 24 * 3600 * 1000

func single(id int64, sequence int32) *Append {
	offset := int64(sequence)
	return &Append{ProducerID: id, FirstSeq: sequence, LastSeq: sequence, FirstOffset: offset, LastOffset: offset, MaxTimestamp: offset - 1}
}

// wrote sets the clock of s to day 10, and applies one single-record batch of the given producer for each
// sequence in [from, to). Each batch's offset equals its sequence. It returns s.
func wrote(s *State, id int64, from, to int32) *State {
	s.SetClock(10 * dayMs)
	for sequence := from; sequence < to; sequence++ {
		s.Apply(single(id, sequence))
	}
	return s
}

func TestFullSnapshotKeepsAllAndReadsAsKafkas(t *testing.T) {
	s := wrote(wrote(NewWithoutHistory(1, dayMs), math.MaxInt64, 0, 2), 7, 0, 8)
	s.ApplyMarker(&Marker{ProducerID: 7, Offset: 8, Timestamp: 10 * dayMs})
	full := s.FullSnapshot()
	wantEntries := slices.Collect(s.entries.all())
	if got, err := Restore(9, full, 20*dayMs); err != nil || !reflect.DeepEqual(slices.Collect(got.entries.all()), wantEntries) || !got.Incomplete() {
		t.Errorf("restored %+v, %v", got, err)
	}
	if got, err := Decode(s.Encode(9)); err != nil || !bytes.Equal(got.FullSnapshot(), full) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if !bytes.Equal(Abridge(full), s.Snapshot()) {
		t.Error("the abridged snapshot is not Kafka's")
	}
	entries, err := DecodeSnapshot(full)
	old := NewState(0)
	old.Load(9, entries, 10*dayMs, dayMs)
	if err != nil || old.Len() != 1 || len(old.Ongoing()) > 0 {
		t.Errorf("an earlier release loads %+v, %v", old.Entries(), err)
	}
}

func TestFullSnapshotOfAnotherHistoryIsNotBelieved(t *testing.T) {
	s := wrote(NewState(0), 7, 0, 3)
	for _, full := range [][]byte{nil, s.FullSnapshot()[:60], wrote(NewState(0), 7, 0, 8).FullSnapshot()} {
		got, err := RestorePair(3, s.Snapshot(), full, dayMs)
		if err != nil || !got.Incomplete() || got.entries.get(7).n != 1 || got.entries.get(7).LastSeq() != 2 {
			t.Errorf("with %d bytes: %+v, %v", len(full), got, err)
		}
	}
}

func TestProducersExpireByTheBrokersClock(t *testing.T) {
	s := wrote(NewState(0), 7, 0, 1)
	s.Apply(&Append{ProducerID: 8, MaxTimestamp: math.MaxInt64})
	kafkas, _ := Restore(1, s.Snapshot(), 10*dayMs)
	for _, s := range []*State{s, kafkas} {
		if early, due := s.Expire(11*dayMs-1, dayMs), s.Expire(11*dayMs, dayMs); early != 0 || due != 2 {
			t.Errorf("%d expired early, and %d in time", early, due)
		}
	}
}

func TestMergeEqualsAReplayOfTheWholeLog(t *testing.T) {
	for start := int32(1); start <= 8; start++ {
		for exported := start; exported <= 8; exported++ {
			s := wrote(NewWithoutHistory(int64(start), dayMs), 7, start, 8)
			s.Merge(wrote(NewState(0), 7, 0, exported))
			if !bytes.Equal(s.FullSnapshot(), wrote(NewState(0), 7, 0, 8).FullSnapshot()) {
				t.Errorf("start %d, exported at %d: %+v", start, exported, s.Entries())
			}
		}
	}
}

func TestGapIsNoDuplicateAfterAllSequencesWereUsed(t *testing.T) {
	s := NewState(0)
	s.Apply(&Append{ProducerID: 7, LastSeq: math.MaxInt32, LastOffset: math.MaxInt32})
	if _, _, err := s.Check(single(7, 5)); !errors.Is(err, ErrOutOfOrder) {
		t.Error(err)
	}
}

// Kafka 4.4 accepts any first sequence. Each step with refused set is an earlier refusal of the leader.
func TestUnknownProducerIsRefusedOnlyBehindARefusedBatch(t *testing.T) {
	type step struct {
		refused               bool
		leaderEpoch, sequence int32
		want                  error
	}
	for name, steps := range map[string][]step{
		"expired producer":       {{false, 0, 41, nil}},
		"retry":                  {{true, 0, 40, nil}, {false, 0, 40, nil}},
		"pipelined":              {{true, 0, 40, nil}, {false, 0, 41, ErrUnconfirmed}, {false, 0, 42, ErrUnconfirmed}, {false, 0, 40, nil}},
		"refused again":          {{true, 0, 40, nil}, {false, 0, 41, ErrUnconfirmed}, {true, 0, 40, nil}, {false, 0, 41, ErrUnconfirmed}},
		"given up":               {{true, 0, 40, nil}, {false, 0, 41, ErrUnconfirmed}, {false, 0, 42, ErrUnconfirmed}, {false, 0, 41, nil}},
		"another leader between": {{true, 0, 40, nil}, {false, 2, 41, nil}},
	} {
		s := NewState(0)
		for i, x := range steps {
			if x.refused {
				s.NoteRefused(single(7, x.sequence), x.leaderEpoch)
			} else if err := s.CheckFirst(single(7, x.sequence), x.leaderEpoch, true); !errors.Is(err, x.want) {
				t.Errorf("%s: step %d: %v, want %v", name, i, err, x.want)
			}
		}
	}
}

// A client has sent the sequences 40 and 41 on two connections, and both copies of 40 were refused.
func TestASuccessorOnASecondConnectionIsNoRetry(t *testing.T) {
	for name, s := range map[string]*State{"unknown producer": NewState(0), "gap": wrote(NewState(0), 7, 0, 40)} { //order: each by itself
		s.NoteRefused(single(7, 40), 0)
		s.NoteRefused(single(7, 40), 0)
		for connection := range 2 {
			if err := s.CheckSuccessor(single(7, 41), 0, true); !errors.Is(err, ErrUnconfirmed) {
				t.Errorf("%s, connection %d: %v, want %v", name, connection, err, ErrUnconfirmed)
			}
		}
		if s.DeferGap(single(7, 41), 0, 0) {
			t.Errorf("%s: the client has given sequence 40 up, and 41 is deferred again", name)
		}
		if err := wrote(s, 7, 40, 41).CheckSuccessor(single(7, 41), 0, true); err != nil {
			t.Errorf("%s: the successor is refused although its predecessor is stored: %v", name, err)
		}
	}
}

// A batch behind one whose verification failed must get a retriable error, because librdkafka would abort its
// transaction after OUT_OF_ORDER_SEQUENCE_NUMBER.
func TestTransactionalBatchBehindARefusedOneIsRetried(t *testing.T) {
	s := NewState(0)
	if _, err := s.StartVerification(7, 0, 40, 0); err != nil {
		t.Fatal(err)
	}
	s.NoteRefused(single(7, 40), 0)
	for sequence := int32(41); sequence < 45; sequence++ {
		v, _ := s.StartVerification(7, 0, sequence, 0)
		admitted := s.AdmitTxn(&record.Header{ProducerID: 7, BaseSequence: sequence}, TxnCheck{Verify: true, Verification: v})
		if err := s.CheckFirst(single(7, sequence), 0, true); admitted != nil || !errors.Is(err, ErrUnconfirmed) {
			t.Errorf("sequence %d: %v, %v", sequence, admitted, err)
		}
	}
}

// KafkaJS and Sarama can put other records under sequences that they have used. Kafka then answers
// OUT_OF_ORDER_SEQUENCE_NUMBER, while DUPLICATE_SEQUENCE_NUMBER would acknowledge those records.
func TestABatchWithOtherBoundsIsNoDuplicate(t *testing.T) {
	s := NewState(0)
	s.Apply(&Append{ProducerID: 7, FirstSeq: 0, LastSeq: 3, LastOffset: 3})
	a := single(7, 1)
	if _, _, err := s.Check(a); !errors.Is(err, ErrOutOfOrder) || s.DeferGap(a, 1, 4) {
		t.Errorf("got %v, want a final ErrOutOfOrder", err)
	}
}

func TestMarkerThatItsRetryOvertookIsRefused(t *testing.T) {
	s := NewState(0)
	h, _ := record.ParseHeader(record.AppendEndTxnBatch(nil, 7, 0, record.EndTxnMarker{Type: record.Commit}, 0))
	for _, step := range []struct {
		Attempt
		late bool
	}{{Attempt{3, 2}, false}, {Attempt{3, 1}, true}, {Attempt{3, 2}, true}, {Attempt{4, 1}, false}, {Attempt{3, 9}, true}, {Attempt{}, false}} {
		if err := s.AdmitTxn(&h, TxnCheck{Attempt: step.Attempt}); (err != nil) != step.late {
			t.Errorf("%+v: %v", step, err)
		}
	}
}

func TestOnlyCompactedOffsetsExplainASequenceGap(t *testing.T) {
	for name, c := range map[string]struct {
		next record.Header
		want bool
	}{
		"the next offset": {record.Header{BaseOffset: 3, Count: 1}, false},
		"a later offset":  {record.Header{BaseOffset: 4, Count: 1}, true},
		"an empty batch":  {record.Header{BaseOffset: 3}, true},
	} {
		s := wrote(NewState(0), 7, 0, 3)
		c.next.ProducerID = record.NoProducerID
		_, _, replayErr := s.Replay(&c.next, nil)
		restored, restoreErr := Restore(s.End(), s.FullSnapshot(), dayMs)
		decoded, decodeErr := Decode(s.Encode(s.End()))
		if err := errors.Join(replayErr, restoreErr, decodeErr); err != nil {
			t.Fatal(err)
		}
		for i, s := range []*State{s, restored, decoded} {
			if got := s.MayFollowCompacted(single(7, 5), dayMs); got != c.want {
				t.Errorf("%s, state %d: %v, want %v", name, i, got, c.want)
			}
			if wrote(s, 7, 5, 6).MayFollowCompacted(single(7, 7), dayMs) {
				t.Errorf("%s, state %d: a gap is allowed after the producer's next batch", name, i)
			}
		}
	}
}

func TestASearchDoesNotSkipWhatAnotherLeftOut(t *testing.T) {
	s, err := Restore(8, wrote(NewState(0), 7, 0, 8).Snapshot(), dayMs)
	if err != nil {
		t.Fatal(err)
	}
	s.Extend(wrote(NewState(0), 7, 0, 2))
	if from, ok := s.SearchFrom(single(7, 5)); !ok || from != 7 {
		t.Errorf("the search for offset 5 goes backwards from %d (%t)", from, ok)
	}
}

// A replica that has copied a compacted log must not acknowledge a first batch that its successor overtook.
func TestAnOvertakenBatchIsNoDuplicate(t *testing.T) {
	s := NewState(0)
	if _, _, err := s.Replay(&record.Header{BaseOffset: 100, Count: 1, ProducerID: 7, BaseSequence: 1}, nil); err != nil {
		t.Fatal(err)
	}
	_, _, err := s.Check(single(7, 0))
	if _, search := s.SearchFrom(single(7, 0)); search || !errors.Is(err, ErrOutOfOrder) {
		t.Errorf("got %v, search=%t", err, search)
	}
}
