package record

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

// walkSlowly is like walk.inPlace, but avoids the fast path, skim. It passes the records one at a time, and
// skim only handles a record that is followed by at least skimSlack bytes.
func walkSlowly(w *walk, b []byte) error {
	for len(b) > 0 {
		end := len(b)
		if size, n := varint(b); n > 0 && size > 0 && int(size) <= len(b)-n {
			end = n + int(size)
		}
		if err := w.inPlace(b[:end]); err != nil {
			return err
		}
		b = b[end:]
	}
	return w.end()
}

// boundaryRecords returns random records whose lengths and timestamp deltas are near the values at which a
// varint needs another byte.
func boundaryRecords(r *rand.Rand) []Record {
	field := func() []byte {
		if r.IntN(4) == 0 {
			return nil
		}
		if r.IntN(2000) == 0 {
			return make([]byte, 1<<20-2+r.IntN(4))
		}
		return bytes.Repeat([]byte{byte(r.IntN(3))}, []int{0, 0, 1, 1, 2, 3, 63, 64, 8191, 8192}[r.IntN(8+2*(r.IntN(8)/7))])
	}
	records := make([]Record, 1+r.IntN(12))
	for i := range records {
		delta := int64(1)<<[]int{0, 6, 13, 20, 27}[r.IntN(5)] - r.Int64N(2)
		records[i] = Record{Timestamp: 1<<30 + delta*(r.Int64N(3)-1), Key: field(), Value: field()}
		for range r.IntN(6) / 2 {
			records[i].Headers = append(records[i].Headers, RecordHeader{Key: "h", Value: field()})
		}
	}
	return records
}

func TestSkimmingChangesNoVerdict(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	accepted, skimmed := 0, 0
	for i := range 10_000 {
		batch, err := AppendBatch(nil, NewOptions(0), nil, boundaryRecords(r)...)
		if err != nil {
			t.Fatal(err)
		}
		for range r.IntN(3) {
			batch[HeaderSize+r.IntN(min(len(batch)-HeaderSize, 200))] = []byte{0, 1, 2, 3, 4, 0x7f, 0x80, 0x81, 0xff}[r.IntN(9)]
		}
		sealCRC(batch)
		limit := func() int64 { return []int64{math.MaxInt64, math.MaxInt64, 64, 8192}[r.IntN(4)] }
		lim := Limits{NowMs: 1 << 30, BeforeMaxMs: limit(), AfterMaxMs: limit(), RequireKey: r.IntN(4) == 0}
		h := decodeHeader(batch)
		slow, fast := makeWalk(&h, &lim), makeWalk(&h, &lim)
		slow.info.InflatedBytes = int64(len(batch) - HeaderSize)
		want := walkSlowly(&slow, batch[HeaderSize:])
		info, got := ValidateProduce(batch, lim, nil)
		if fmt.Sprint(got) != fmt.Sprint(want) || (got == nil && info != slow.info) {
			t.Fatalf("batch %d: got %+v, %v; want %+v, %v", i, info, got, slow.info, want)
		}
		if got == nil {
			accepted++
		}
		if fast.skim(batch[HeaderSize:]) > 0 {
			skimmed++
		}
	}
	if accepted < 1000 || skimmed < 1000 {
		t.Errorf("only %d batches were accepted, and %d skimmed", accepted, skimmed)
	}
}
