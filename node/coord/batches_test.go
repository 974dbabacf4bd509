package coord

import (
	"bytes"
	"testing"

	"seedlog/clock/live"
	"seedlog/storage/record"
)

func TestACompressedBatchIsSmallAndCanBeLoaded(t *testing.T) {
	for codec := range record.Codec(5) {
		x := batchBuilder{codec: codec}
		x.mu.Init(live.New(live.Options{}), "test")
		value := bytes.Repeat([]byte("topic"), 1<<18)
		batch, err := x.build(nil, record.NewOptions(0), []record.Record{{Key: []byte("k"), Value: value}}, 1)
		if err != nil || (len(batch) < len(value)/4) != (codec != 0) {
			t.Fatalf("codec %d: %d bytes, %v", codec, len(batch), err)
		}
		if it := record.NewRecords(batch, new(record.Decompressor), inflatedBytes); !it.Next() || !bytes.Equal(it.Record().Value, value) {
			t.Errorf("codec %d: the record is not read back: %v", codec, it.Err())
		}
		if _, err := x.build(nil, record.NewOptions(0), []record.Record{{Value: make([]byte, inflatedBytes)}}, 1); codec != 0 && err == nil {
			t.Errorf("codec %d: a batch that is too large to load is built", codec)
		}
	}
}
