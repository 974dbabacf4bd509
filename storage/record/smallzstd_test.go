package record

import (
	"bytes"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"
)

// A frame of one block takes a shortcut. It must be accepted only if a streaming decoder, as consumers use, reads the
// same bytes from it.
func TestSmallZstdFramesDecodeAsInAStream(t *testing.T) {
	stream, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeBuffersBelow(0), zstd.WithDecoderMaxWindow(LargeWindowBytes))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	var encoders []*zstd.Encoder
	for i := range 4 {
		z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(i&1 == 0), zstd.WithSingleSegment(i&2 == 0))
		if err != nil {
			t.Fatal(err)
		}
		encoders = append(encoders, z)
	}
	var d Decompressor
	rapid.Check(t, func(t *rapid.T) {
		data := bytes.Repeat(rapid.SliceOfN(rapid.Byte(), 1, 200).Draw(t, "text"), rapid.IntRange(1, 1000).Draw(t, "repeats"))
		frame := rapid.SampledFrom(encoders).Draw(t, "encoder").EncodeAll(data, nil)
		switch at := rapid.IntRange(0, len(frame)-1).Draw(t, "at"); rapid.IntRange(0, 3).Draw(t, "damage") {
		case 1:
			frame[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		case 2:
			frame = frame[:at+1]
		case 3:
			frame = append(frame, rapid.SliceOfN(rapid.Byte(), 1, 5).Draw(t, "trailer")...)
		}
		_ = stream.Reset(bytes.NewReader(frame)) // fails only after Close
		want, wantErr := io.ReadAll(stream)
		var got []byte
		err := d.open(Zstd, MagicV2, frame, 0)
		if err == nil {
			got, err = d.inflate(nil)
		}
		if (err == nil) != (wantErr == nil) || (err == nil && !bytes.Equal(got, want)) {
			t.Fatalf("got %d bytes and %v, want %d and %v", len(got), err, len(want), wantErr)
		}
	})
}
