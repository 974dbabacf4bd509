package producer

import (
	"slices"
	"testing"
)

func appendOne(s *State, id, timestamp int64, transactional bool) {
	s.Apply(&Append{ProducerID: id, FirstOffset: s.End(), LastOffset: s.End(), MaxTimestamp: timestamp, Transactional: transactional})
}

func TestForgetRemovesOnlyWhatTheProducerListProvesExpired(t *testing.T) {
	s := NewState(0)
	appendOne(s, 1, 100, false) // listed
	appendOne(s, 2, 100, false)
	appendOne(s, 3, 100, true)  // open
	appendOne(s, 4, 101, false) // too recent
	for _, c := range []*Census{NewWithoutHistory(9, 1).Census(), {End: 3}} {
		if ids := s.Forget(c, 100); ids != nil {
			t.Errorf("the census %+v removed %v", c, ids)
		}
	}
	b := (&Census{End: 4, IDs: []int64{1, 1 << 62}}).Encode()
	c, err := DecodeCensus(b)
	if ids := s.Forget(c, 100); err != nil || !slices.Equal(ids, []int64{2}) || s.Len() != 3 {
		t.Errorf("removed %v and kept %d: %v", ids, s.Len(), err)
	}
	for _, bad := range [][]byte{b[:len(b)-1], append(b, 0), (&Census{IDs: []int64{2, 1}}).Encode()} {
		if _, err := DecodeCensus(bad); err == nil {
			t.Errorf("%x was decoded", bad)
		}
	}
}

func TestProducerListsOfALongCopyAreLinearAndBoundItsState(t *testing.T) {
	const copied, live = 20_000, 500
	list := &Census{End: copied}
	for id := range int64(live) {
		list.IDs = append(list.IDs, id*copied/live)
	}
	var schedule CensusSchedule
	s := NewState(0)
	work := 0
	most := 0
	for id := range int64(copied) {
		appendOne(s, id, 0, false)
		most = max(most, s.Len())
		if schedule.Due(s.Len()) {
			work += s.Len() + live
			s.Forget(list, 0)
			schedule.Taken(list, s.Len())
		}
	}
	if most > 2*live+1 || work > 3*copied {
		t.Errorf("the copy held %d producers and examined %d", most, work)
	}
}
