package record_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

// zstdBatch returns a batch of one record, in a zstd frame that declares a window of 2^windowLog bytes.
// Kafka's Java producer uses a windowLog of 25, 26 and 27 at the compression levels 20, 21 and 22.
func zstdBatch(t testing.TB, windowLog byte, valueBytes int) []byte {
	z, err := zstd.NewWriter(nil, zstd.WithSingleSegment(false), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	r := kmsg.Record{Value: make([]byte, valueBytes)}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	frame := z.EncodeAll(r.AppendTo(nil), nil)
	frame[5] = (windowLog - 10) << 3
	return put16(21, int16(record.Zstd))(plain(frame))
}

func TestZstdWindowsOfAllLevels(t *testing.T) {
	for _, c := range []struct {
		windowLog          byte
		valueBytes, window int
		err                error
	}{
		{25, 100, 8 << 20, nil},
		{26, 100, 8 << 20, nil},
		{27, 1 << 20, 8 << 20, nil},
		{27, 9 << 20, 128 << 20, nil},
		{28, 100, 8 << 20, record.ErrInvalid}, // consumers could not decompress a frame with so large a window
	} {
		batch := zstdBatch(t, c.windowLog, c.valueBytes)
		sent := bytes.Clone(batch)
		if _, window := record.InflateNeeds(batch); window != c.window {
			t.Errorf("%+v: needs a window of %d", c, window)
		}
		for _, d := range []*record.Decompressor{{}, {WindowMaxBytes: c.window}} {
			if _, err := record.ValidateProduce(batch, anyLimits(), d); !errors.Is(err, c.err) {
				t.Errorf("%+v, limit %d: %v", c, d.WindowMaxBytes, err)
			}
		}
		if !bytes.Equal(batch, sent) {
			t.Errorf("%+v: validation changed the batch", c)
		}
	}
}

func BenchmarkValidateZstdWindow(b *testing.B) {
	for _, windowLog := range []byte{21, 27} {
		b.Run(fmt.Sprint(windowLog), func(b *testing.B) {
			batch, d := zstdBatch(b, windowLog, 16<<10), new(record.Decompressor)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := record.ValidateProduce(batch, anyLimits(), d); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
