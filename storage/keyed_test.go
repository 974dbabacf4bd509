package storage

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/record"
)

// keyed is a record as a consumer sees it. An empty value stands for a tombstone.
type keyed struct {
	offset     int64
	key, value string
}

// readCommitted consumes the log as a read_committed client does.
func readCommitted(t *task.T, l *Log) (out []keyed) {
	var f Fetched
	defer f.Release()
	for at := l.LogStartOffset(); at < l.LastStableOffset(); {
		check(l.Read(t, at, 300, ToLastStable, true, &f))
		expect("the read returns a batch", f.Size > 0, true)
		b := make([]byte, 0, f.Size)
		check(f.copyTo(t, &b))
		aborted := map[int64]bool{}
		for it := record.NewBatches(b); it.Next(); at = it.Header().NextOffset() {
			h := it.Header()
			check(record.CheckCRC(it.Bytes()))
			f.Aborted = slices.DeleteFunc(f.Aborted, func(a AbortedTxn) bool {
				aborted[a.ProducerID] = aborted[a.ProducerID] || a.FirstOffset <= h.LastOffset()
				return a.FirstOffset <= h.LastOffset()
			})
			if h.IsControl() {
				delete(aborted, h.ProducerID)
				continue
			}
			for rs := record.NewRecords(it.Bytes(), nil, 0); rs.Next(); {
				if r := rs.Record(); r.Offset >= at && !aborted[h.ProducerID] {
					out = append(out, keyed{r.Offset, string(r.Key), string(r.Value)})
				}
			}
		}
	}
	return out
}

func compactNow(t *task.T, l *Log) Compacted {
	return must((&Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000}).Compact(t, l, false))
}
