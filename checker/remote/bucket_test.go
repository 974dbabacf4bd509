package remote

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

var here = Location{Topic: [16]byte{7}, Generation: 1, Partition: 2}

func encode(fields ...any) []byte {
	var b bytes.Buffer
	for _, f := range fields {
		if err := binary.Write(&b, binary.BigEndian, f); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

func frame(magic string, id ID, body ...any) []byte {
	b := encode([]byte(magic), int16(1), id, encode(body...))
	return encode(b, crc32.Checksum(b, castagnoli))
}

// batch encodes a batch header, without records, for the offsets [base, end) and with a maximum timestamp of
// 5.
func batch(base, end int64, epoch int32) []byte {
	covered := encode(int16(0), int32(end-base-1), int64(5), int64(5), int64(-1), int16(-1), int32(-1), int32(end-base))
	return encode(base, int32(9+len(covered)), epoch, int8(2), crc32.Checksum(covered, castagnoli), covered)
}

// world is the test fixture: a bucket with one manifest (number 1, leader epoch 3), which lists one segment.
type world struct {
	*Bucket
	v     checker.Verdict
	first Entry
}

func newWorld() *world {
	w := &world{Bucket: NewBucket()}
	w.first = w.upload(0, 10, batch(0, 10, 3))
	w.commit(1, 3, 0, w.first)
	return w
}

func (w *world) upload(base, end int64, batches []byte) Entry {
	id := ID{Sequence: w.Log(here).ID.Sequence + 1, Attempt: uint64(len(w.objects))}
	index := frame("SLRI", id, int32(1), end, int64(len(batches)), int64(5), crc32.Checksum(batches, castagnoli), int32(0), int32(0))
	e := Entry{Span: Span{id, base, end}, Bytes: int64(len(batches)), IndexBytes: int64(len(index)), MaxTimestamp: 5}
	w.Put(e.key(here, SegmentKind), batches, &w.v)
	w.Put(e.key(here, IndexKind), index, &w.v)
	return e
}

func (w *world) commit(sequence int64, epoch int32, start int64, entries ...Entry) {
	end := entries[len(entries)-1].End
	w.Put(here.Prefix()+ManifestKind, frame("SLRM", ID{Sequence: sequence}, here, int16(1), []byte("t"), epoch, start, end,
		int32(1), Epoch{3, 0}, int32(0), int32(len(entries)), entries), &w.v)
}

func TestEachRuleOfTheBucketIsChecked(t *testing.T) {
	next := func(w *world) Entry { return w.upload(10, 20, batch(10, 20, 3)) }
	for name, c := range map[string]struct {
		change func(w *world)
		want   string
	}{
		"an upload": {func(w *world) { w.commit(2, 4, 0, w.first, next(w)) }, ""},
		"an expiry": {func(w *world) { w.commit(2, 3, 10, next(w)); w.Delete(w.first.key(here, SegmentKind), &w.v) }, ""},
		"a deleted topic": {func(w *world) {
			w.Live = func(Location) bool { return false }
			w.Delete(here.Prefix()+ManifestKind, &w.v)
		}, ""},
		"a stale leader":   {func(w *world) { w.commit(2, 2, 0, w.first) }, "successor of manifest 1 (leader epoch 3"},
		"a lost update":    {func(w *world) { w.commit(1, 3, 0, w.first, next(w)) }, "successor of manifest 1"},
		"a lower start":    {func(w *world) { w.commit(2, 3, 5, w.first); w.commit(3, 3, 4, w.first) }, "successor of manifest 2"},
		"a gap":            {func(w *world) { w.commit(2, 3, 0, w.first, w.upload(11, 20, batch(11, 20, 3))) }, "starts at offset 10"},
		"an overlap":       {func(w *world) { w.commit(2, 3, 0, w.first, w.upload(9, 20, batch(9, 20, 3))) }, "starts at offset 10"},
		"a replaced entry": {func(w *world) { w.commit(2, 3, 0, w.upload(0, 20, batch(0, 20, 3))) }, "drops or changes"},
		"missing batches":  {func(w *world) { w.commit(2, 3, 0, w.first, w.upload(10, 20, batch(10, 15, 3))) }, "a chunk has end offset 15"},
		"a wrong epoch":    {func(w *world) { w.commit(2, 4, 0, w.first, w.upload(10, 20, batch(10, 20, 4))) }, "has epoch 4"},
		"a missing object": {func(w *world) {
			e := next(w)
			delete(w.objects, e.key(here, IndexKind))
			w.commit(2, 3, 0, w.first, e)
		}, "but the manifest lists"},
		"an early sweep":     {func(w *world) { w.Delete(next(w).key(here, IndexKind), &w.v) }, "may still be replaced"},
		"an early deletion":  {func(w *world) { w.Delete(w.first.key(here, IndexKind), &w.v) }, "is deleted"},
		"a deleted manifest": {func(w *world) { w.Delete(here.Prefix()+ManifestKind, &w.v) }, "is deleted"},
		"an overwrite":       {func(w *world) { w.Put(w.first.key(here, SegmentKind), batch(0, 10, 4), &w.v) }, "is overwritten"},
		"a cut manifest":     {func(w *world) { w.Put(here.Prefix()+ManifestKind, frame("SLRM", ID{Sequence: 2}, here), &w.v) }, "does not fit"},
	} {
		w := newWorld()
		c.change(w)
		if found := w.v.Violations; (len(found) == 0 && c.want != "") || (len(found) > 0 && (c.want == "" || !strings.Contains(found[0].Text, c.want))) {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}
	}
}

func TestOnlyUploadedBatchesMayBeEvicted(t *testing.T) {
	log := newWorld().Log(here)
	for _, c := range []struct {
		batch   []byte
		allowed bool
	}{{batch(0, 10, 3), true}, {batch(0, 10, 2), false}, {batch(10, 12, 3), false}} {
		batches, _, _ := logfile.Scan(c.batch)
		if err := log.CheckEvicted(&batches[0]); (err == nil) != c.allowed {
			t.Errorf("batch %d of epoch %d: %v", batches[0].Base, batches[0].Epoch, err)
		}
	}
}
