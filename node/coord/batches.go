package coord

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/record"
)

// batchBuilder encodes the batches of all shards of a coordinator. They share its compressors, each of which
// takes about a megabyte.
type batchBuilder struct {
	codec record.Codec

	mu   task.Mutex
	idle []*record.Compressor
}

// build appends one batch with the records to dst.
func (x *batchBuilder) build(dst []byte, opts record.Options, records []record.Record, nowMs int64) ([]byte, error) {
	var comp *record.Compressor
	opts.Codec = x.codec
	if x.codec != 0 {
		comp = x.take()
		defer x.give(comp)
	}
	b := record.NewBuilder(opts, comp)
	for _, r := range records {
		b.Append(record.Record{Timestamp: nowMs, Key: r.Key, Value: r.Value})
	}
	if comp != nil && b.EstimatedSize() > inflatedBytes { // it could not be loaded again
		return dst, fmt.Errorf("%d bytes before compression, and at most %d are allowed", b.EstimatedSize(), inflatedBytes)
	}
	return b.Build(dst)
}

func (x *batchBuilder) take() *record.Compressor {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.idle) == 0 {
		return new(record.Compressor)
	}
	comp := x.idle[len(x.idle)-1]
	x.idle = x.idle[:len(x.idle)-1]
	return comp
}

func (x *batchBuilder) give(comp *record.Compressor) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.idle = append(x.idle, comp)
}
