package gunzip

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	fastgzip "github.com/klauspost/compress/gzip"
)

// outputMax bounds what a test decodes from arbitrary input.
const outputMax = 4 << 20

func decode(d *Decoder, src []byte) (out []byte, err error) {
	d.Reset(src)
	for len(out) < outputMax {
		part, err := d.Next()
		if err != nil {
			return out, err
		}
		out = append(out, part...)
	}
	return out, ErrUnusual
}

// checkAgainstLibrary requires that compress/gzip returns the same bytes, and accepts all that the decoder accepts.
func checkAgainstLibrary(t *testing.T, d *Decoder, src []byte) {
	t.Helper()
	got, err := decode(d, src)
	var want []byte
	r, libErr := gzip.NewReader(bytes.NewReader(src))
	if libErr == nil {
		want, libErr = io.ReadAll(io.LimitReader(r, 2*outputMax))
	}
	if !bytes.HasPrefix(want, got) || (err == io.EOF && (libErr != nil || len(got) != len(want))) {
		t.Fatalf("%d bytes and %v; compress/gzip has %d bytes and %v", len(got), err, len(want), libErr)
	}
}

// content mixes what makes an encoder choose each kind of block, long codewords, and matches of every distance.
func content(r *rand.Rand, size int) []byte {
	var b []byte
	for len(b) < size {
		n, kind := 1+r.IntN(1<<r.IntN(15)), r.IntN(4)
		distance := min(1+r.IntN(1<<r.IntN(16)), len(b))
		for range n {
			switch {
			case kind == 0:
				b = append(b, byte(r.Uint32()))
			case kind == 1 || distance == 0:
				b = append(b, byte(r.ExpFloat64()*4))
			default:
				b = append(b, b[len(b)-distance])
			}
		}
	}
	return b[:size]
}

// encode compresses data with a random encoder and level, and sometimes flushes.
func encode(t testing.TB, r *rand.Rand, data []byte) []byte {
	var out bytes.Buffer
	var w interface {
		io.WriteCloser
		Flush() error
	}
	var err error
	if level := r.IntN(12) - 2; r.IntN(2) == 0 {
		w, err = gzip.NewWriterLevel(&out, level)
	} else {
		w, err = fastgzip.NewWriterLevel(&out, level)
	}
	for err == nil && len(data) > 0 {
		n := min(len(data), 1+r.IntN(2*len(data)))
		_, err = w.Write(data[:n])
		if err == nil && r.IntN(2) == 0 {
			err = w.Flush()
		}
		data = data[n:]
	}
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestWhatEncodersWriteIsDecoded(t *testing.T) {
	r, d := rand.New(rand.NewPCG(1, 2)), new(Decoder)
	for i := range 300 {
		size := r.IntN(1 << r.IntN(20))
		if i%10 == 0 { // the output ends where the buffer is full
			size = fullAt - 2 + r.IntN(4)
		}
		want := content(r, size)
		if got, err := decode(d, encode(t, r, want)); err != io.EOF || !bytes.Equal(got, want) {
			t.Fatalf("input %d: %d of %d bytes, %v", i, len(got), len(want), err)
		}
	}
}

func TestDamagedDataFaresAsInTheLibrary(t *testing.T) {
	r, d := rand.New(rand.NewPCG(3, 4)), new(Decoder)
	for range 20 {
		good := encode(t, r, content(r, r.IntN(600)))
		for at := range good {
			bad := slices.Clone(good)
			bad[at] ^= 1 << r.IntN(8)
			checkAgainstLibrary(t, d, bad)
			checkAgainstLibrary(t, d, good[:at])
		}
		checkAgainstLibrary(t, d, append(good, good...))
	}
}

func FuzzAgainstTheLibrary(f *testing.F) {
	r, d := rand.New(rand.NewPCG(5, 6)), new(Decoder)
	for range 30 {
		f.Add(encode(f, r, content(r, r.IntN(1<<r.IntN(12)))))
	}
	f.Add(encode(f, r, bytes.Repeat(content(r, 300), 1000)))
	f.Fuzz(func(t *testing.T, src []byte) {
		checkAgainstLibrary(t, d, src)
		// Changed data rarely has the right checksum. So write the trailer that the decoder expects, which it then accepts.
		d.Reset(src)
		if d.phase != unusual {
			for i, err := 0, error(nil); err == nil && i < 100; i++ {
				_, err = d.Next()
			}
			sealed := slices.Clone(src[:min(d.in.consumed(), len(src))])
			checkAgainstLibrary(t, d, binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(sealed, d.crc), d.size))
		}
	})
}
