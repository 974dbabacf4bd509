package console

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// drawLog returns batches with the gaps that compaction and transaction markers leave.
func drawLog(t *rapid.T) (batches []batch) {
	var next int64
	for range rapid.IntRange(1, 30).Draw(t, "batches") {
		next += rapid.SampledFrom([]int64{0, 1, 1 << 40}).Draw(t, "gap")
		b := batch{span: span{next, next + rapid.Int64Range(1, 150).Draw(t, "offsets")}, bytes: rapid.IntRange(1, 1000).Draw(t, "bytes")}
		stride := rapid.Int64Range(1, 5).Draw(t, "stride")
		for at := b.Start + stride - 1; at < b.End; at += stride {
			b.records = append(b.records, &kgo.Record{Offset: at, Value: []byte{byte(at % 7)}})
		}
		batches, next = append(batches, b), b.End
	}
	return batches
}

func TestContinuedScansFindEachMatchOnceWithAnyBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		batches, budget := drawLog(t), rapid.IntRange(1, 20_000).Draw(t, "budget")
		s := scan{log: span{rapid.Int64Range(0, batches[0].End).Draw(t, "start"), batches[len(batches)-1].End}, deadline: time.Now().Add(time.Hour),
			backward: rapid.Bool().Draw(t, "backward"), search: rapid.SampledFrom([][]byte{nil, {3}}).Draw(t, "search")}
		s.batchAt = func(_ context.Context, offset int64) (batch, error) {
			return batches[slices.IndexFunc(batches, func(b batch) bool { return b.End > offset })], nil
		}
		var got, want []int64
		for _, b := range batches {
			for _, r := range b.records {
				if r.Offset >= s.log.Start && (s.search == nil || r.Offset%7 == 3) {
					want = append(want, r.Offset)
				}
			}
		}
		s.position = s.log.Start
		if s.backward {
			s.position = s.log.End
			slices.Reverse(want)
		}
		for pages := 0; !s.atEnd(); pages++ {
			s.rows, s.bytesLeft = nil, budget
			s.run(t.Context())
			for _, row := range merge([]*scan{&s}) {
				got = append(got, row.Offset)
			}
			if pages > 2000 || s.bytesLeft < -1000 {
				t.Fatalf("page %d is at %d with %d bytes left", pages, s.position, s.bytesLeft)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("found %v, want %v", got, want)
		}
	})
}
