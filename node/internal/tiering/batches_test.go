package tiering

import (
	"testing"

	"seedlog/storage/record"
)

func TestAWalkByTimeVisitsAnUnreadableBatchOnce(t *testing.T) {
	o := record.NewOptions(10)
	o.Codec = record.Gzip
	b, err := record.AppendBatch(nil, o, nil, record.Record{Timestamp: 100}, record.Record{Timestamp: 300})
	if err != nil {
		t.Fatal(err)
	}
	clear(b[record.HeaderSize+2:])
	for from, want := range map[int64]int64{0: 10, 11: 11} {
		visits := 0
		err := walkRecords(b, from, 200, func(r *record.Record, _ int32) int64 {
			visits++
			if r.Offset != want || r.Timestamp != 300 {
				t.Errorf("from %d: offset %d with timestamp %d, want %d with 300", from, r.Offset, r.Timestamp, want)
			}
			return 200
		})
		if err != nil || visits != 1 {
			t.Errorf("from %d: %d visits: %v", from, visits, err)
		}
	}
}
