package store

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"testing"

	"seedlog/checker"
)

func TestOnlyTheSegmentThatLostItsIndexIsExcused(t *testing.T) {
	files := sound()
	p, _ := Parse("t-0", append(files[:1], files[2:]...))
	for segment, ok := range map[int64]bool{0: true, 5: false} {
		v := p.CheckSealed(5, Options{Unindexed: []int64{segment}})
		if used := v.Counts().Exemptions["changed-files"]; v.OK() != ok || (used == 1) != ok {
			t.Errorf("segment %d lost its index: %d excused, violations %v", segment, used, v.Violations)
		}
	}
}

func TestALogWithRecordsNeedsItsEpochCheckpoint(t *testing.T) {
	for start, ok := range map[int64]bool{6: true, 5: false} {
		p, v := Parse("t-0", sound()[3:4])
		p.checkEpochs(&v, Options{Closed: true, LogStartOffset: start})
		if v.OK() != ok {
			t.Errorf("log start %d: violations %v", start, v.Violations)
		}
	}
}

func TestAFailedStartMayNotRemoveAllSegments(t *testing.T) {
	before, _ := Parse("t-0", sound())
	after, _ := Parse("t-0", nil)
	for _, start := range []int64{5, 7} {
		if v := before.Recover(0, start, false).CheckRecovered(after, true); v.OK() {
			t.Errorf("log start %d: no violation", start)
		}
	}
}

func TestOnlyARepairedSegmentMayHaveTheDefaultIndexInterval(t *testing.T) {
	for _, c := range []struct {
		records  int // the number of records in the first batch; 600 make it larger than the default index.interval.bytes
		repaired int64
		ok       bool
	}{{1, 0, true}, {1, 5, false}, {600, 0, false}} {
		log := join(batch(0, c.records, 0, -1, -1), batch(int64(c.records), 1, 0, -1, -1))
		p, v := Parse("t-0", []File{{logName(0, "log"), log}, {logName(0, "index"), nil}})
		p.checkIndex(&v, 0, Options{Closed: true, IndexIntervalBytes: 10, Repaired: []int64{c.repaired}})
		if v.OK() != c.ok {
			t.Errorf("%+v: violations %v", c, v.Violations)
		}
	}
}

func TestASnapshotMayLackOnlyAProducerThatExpired(t *testing.T) {
	be := binary.BigEndian
	empty := be.AppendUint32(be.AppendUint32([]byte{0, 1}, crc32.Checksum(make([]byte, 4), castagnoli)), 0)
	for name, c := range map[string]struct {
		f        Forgetting
		open, ok bool
		excused  int64
	}{
		"removed before the snapshot": {Forgetting{RemovedAt: 2}, false, true, 0},
		"removed after it":            {Forgetting{RemovedAt: 3}, false, false, 0},
		"never removed":               {Forgetting{RemovedAt: math.MaxInt64}, false, false, 0},
		"perhaps left out by a load":  {Forgetting{RemovedAt: math.MaxInt64, Loaded: true}, false, true, 1},
		"with an open transaction":    {Forgetting{RemovedAt: 2, Loaded: true}, true, false, 0},
	} {
		b := batch(0, 2, 0, 7, 0)
		if c.open {
			b[22] = 0x10
			be.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
		}
		p, _ := Parse("t-0", []File{{logName(0, "log"), b}, {logName(2, "snapshot"), empty}})
		var v checker.Verdict
		p.checkSnapshots(&v, Options{ProducersExpire: true, Forgotten: func(_, _, _ int64) Forgetting { return c.f }})
		if used := v.Counts().Exemptions["expired-producer"]; v.OK() != c.ok || used != c.excused {
			t.Errorf("%s: %d excused, violations %v", name, used, v.Violations)
		}
	}
}
