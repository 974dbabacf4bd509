package rebuild

import (
	"bytes"
	"slices"
	"testing"

	"seedlog/node/internal/backup/catalog"
	"seedlog/storage/record"
)

func TestAFlippedBitLosesOnlyItsBatch(t *testing.T) {
	var data []byte
	for base := int64(10); base < 18; base += 2 {
		at := len(data)
		data, _ = record.AppendBatch(data, record.NewOptions(base), nil, record.Record{}, record.Record{})
		record.Stamp(data[at:], base, 5)
	}
	for bit := range 8 * len(data) {
		damaged, next, lost := slices.Clone(data), int64(10), int64(0)
		damaged[bit/8] ^= 1 << (bit % 8)
		for _, p := range Split(catalog.Extent{Base: 10, End: 18, Pack: 1, Bytes: uint32(len(data)), LastEpoch: 5}, damaged, 5) {
			if p.Base != next || !bytes.Equal(damaged[p.Pos:p.Pos+p.Bytes], data[p.Pos:p.Pos+p.Bytes]) {
				t.Fatalf("bit %d: %+v follows offset %d", bit, p, next)
			}
			next = p.End
			if p.Stale {
				lost += p.End - p.Base
			}
		}
		if next != 18 || lost != 2 {
			t.Fatalf("bit %d: the parts end at %d, and %d offsets are lost", bit, next, lost)
		}
	}
}
