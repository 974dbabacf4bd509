package coord

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
	"seedlog/storage/record/recordtest"
)

func TestOffsetsAreLoadedFromOldMessageFormats(t *testing.T) {
	commit := func(at int64) record.Record {
		key, value := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}, kmsg.OffsetCommitValue{Version: 1, Offset: 40 + at, ExpireTimestamp: -1}
		return record.Record{Offset: at, Key: key.AppendTo(nil), Value: value.AppendTo(nil)}
	}
	batch, err := record.AppendBatch(nil, record.NewOptions(1), nil, commit(1))
	if err != nil {
		t.Fatal(err)
	}
	wrapper := recordtest.AppendWrapper(nil, 1, record.Snappy, false, 0, []record.Record{commit(2), commit(3)})
	stored := [][]byte{recordtest.AppendMessage(nil, 0, commit(0)), batch, wrapper}
	inBoth(t, func(w *world) {
		for i := range stored { // each read returns the rest of the log, in mixed formats
			w.log.batches, w.log.bases = append(w.log.batches, slices.Concat(stored[i:]...)), append(w.log.bases, int64(i))
		}
		w.log.end, w.log.hw = 4, 4
		w.lead(1)
		w.want("the committed offset", w.fetch(), int64(43))
		w.close()
	})
}
