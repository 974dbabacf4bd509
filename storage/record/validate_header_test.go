package record_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"seedlog/storage/record"
	"seedlog/storage/record/recordtest"
)

func TestWhenAHeaderIsEnough(t *testing.T) {
	maxTimestamp := func(ms int64) func([]byte) []byte {
		return func(b []byte) []byte { record.SetMaxTimestamp(b, ms); return b }
	}
	appendTime := func(l *record.Limits) { l.TimestampType = record.LogAppendTime }
	for name, c := range map[string]struct {
		bend func([]byte) []byte
		lim  func(*record.Limits)
		want bool
	}{
		"a valid batch":            {nil, nil, true},
		"damaged records":          {func(b []byte) []byte { b[len(b)-9] ^= 1; return reseal(b) }, nil, true},
		"a wrong CRC":              {func(b []byte) []byte { b[len(b)-9] ^= 1; return b }, nil, false},
		"no compression":           {put16(21, 0), nil, false},
		"another codec":            {func(b []byte) []byte { return put16(21, []int16{0, 3, 4, 4, 1}[b[22]])(b) }, nil, false},
		"a control batch":          {func(b []byte) []byte { b[22] |= 0x20; return reseal(b) }, nil, false},
		"marked LogAppendTime":     {func(b []byte) []byte { b[22] |= 0x08; return reseal(b) }, appendTime, false},
		"an inconsistent count":    {put32(57, 3), nil, false},
		"a million records":        {func(b []byte) []byte { return put32(23, 999_999)(put32(57, 1_000_000)(b)) }, nil, false},
		"no largest timestamp":     {maxTimestamp(record.NoTimestamp), nil, false},
		"the latest timestamp":     {maxTimestamp(recordtest.NowMs + 100), nil, true},
		"a later one":              {maxTimestamp(recordtest.NowMs + 101), nil, false},
		"one that is replaced":     {maxTimestamp(math.MaxInt64), appendTime, true},
		"a limit on old records":   {nil, func(l *record.Limits) { l.BeforeMaxMs = 1000 }, false},
		"a compacted topic":        {nil, func(l *record.Limits) { l.RequireKey = true }, false},
		"beyond max.message.bytes": {nil, func(l *record.Limits) { l.MaxBytes = 100 }, false},
	} {
		for _, codec := range codecs[1:] {
			batch := eventBatch(rand.New(rand.NewPCG(1, 2)), codec, 2000, 200)
			lim := record.Limits{NowMs: recordtest.NowMs, BeforeMaxMs: math.MaxInt64, AfterMaxMs: 100, ProduceVersion: 9}
			if c.bend != nil {
				batch = c.bend(batch)
			}
			if c.lim != nil {
				c.lim(&lim)
			}
			if info, ok := record.ValidateHeader(batch, lim); ok != c.want || (ok && info.Count != 9) {
				t.Errorf("%s, %v: got %v with %d records, want %v", name, codec, ok, info.Count, c.want)
			}
		}
	}
}
