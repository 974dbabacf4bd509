package recordmodel

// This file compresses records in the variants that clients use.

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/gzip"
	"github.com/pierrec/lz4/v4"

	"seedlog/sim/model"
	"seedlog/storage/record"
)

// compress returns the compressed data, and whether consumers can read it. It splits the data into blocks anywhere, so
// that any field of a record may span two of them.
func (m *machine) compress(codec record.Codec, plain []byte) (data []byte, readable bool) {
	var blocks [][]byte
	most := min(1+2*len(plain)/model.Pick(m.t, "blocks", []int{1, 1, 4, 40}), 128<<10)
	for rest := plain; len(rest) > 0; {
		n := min(1+m.t.Rand.IntN(most), len(rest))
		blocks = append(blocks, rest[:n])
		rest = rest[n:]
	}
	switch codec {
	case record.Gzip:
		return m.gzip(blocks, plain)
	case record.Snappy:
		if m.t.OneIn(3, "bare block") {
			return snappy.Encode(nil, plain), true
		}
		return m.xerial(blocks), true
	case record.Lz4:
		return m.lz4(blocks), true
	case record.Zstd:
		return m.zstd(blocks, len(plain))
	}
	return plain, true
}

// gzip may flip a bit. The library then decides whether the data is still readable, because the broker has its own decoder.
func (m *machine) gzip(blocks [][]byte, plain []byte) (data []byte, readable bool) {
	var out bytes.Buffer
	w := m.gzipWriter
	w.Reset(&out)
	w.Name = model.Pick(m.t, "file name", []string{"", "", "", "records"})
	members := m.t.OneIn(6, "two members")
	for i, b := range blocks {
		if i == 1 && members {
			m.check(w.Close())
			w.Reset(&out)
		} else if i > 0 {
			m.check(w.Flush())
		}
		_, err := w.Write(b)
		m.check(err)
	}
	m.check(w.Close())
	data = out.Bytes()
	if !m.t.OneIn(4, "flipped bit") {
		return data, true
	}
	data[model.Range(m.t, "byte", 0, len(data)-1)] ^= 1 << m.t.Rand.IntN(8)
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return data, false
	}
	got, err := io.ReadAll(r)
	return data, err == nil && bytes.Equal(got, plain)
}

// xerial writes the framing of Java's snappy library, whose streams may be concatenated.
func (m *machine) xerial(blocks [][]byte) (data []byte) {
	for i, b := range blocks {
		if i == 0 || m.t.Rand.IntN(8) == 0 {
			data = append(data, "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"...)
		}
		block := snappy.Encode(nil, b)
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(block))), block...)
	}
	return data
}

func (m *machine) lz4(blocks [][]byte) []byte {
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	m.check(w.Apply(lz4.ConcurrencyOption(1), lz4.BlockSizeOption(model.Pick(m.t, "block size", []lz4.BlockSize{lz4.Block64Kb, lz4.Block256Kb})),
		lz4.ChecksumOption(m.t.OneIn(4, "checksum")), lz4.BlockChecksumOption(m.t.OneIn(4, "block checksums"))))
	for _, b := range blocks {
		_, err := w.Write(b)
		m.check(err)
		m.check(w.Flush())
	}
	m.check(w.Close())
	return out.Bytes()
}

// zstd writes a frame of raw and RLE blocks (RFC 8878). A streaming encoder declares the window of its level, however
// little data follows. The reference decoder accepts up to 2²⁷ bytes.
func (m *machine) zstd(blocks [][]byte, size int) (data []byte, readable bool) {
	windowLog := model.Pick(m.t, "window log", []int{0, 17, 21, 23, 24, 27, 28})
	data = []byte{0x28, 0xb5, 0x2f, 0xfd}
	if windowLog == 0 { // a single segment declares its size instead
		data = binary.LittleEndian.AppendUint32(append(data, 0xa0), uint32(size))
	} else {
		data = append(data, 0, byte(windowLog-10)<<3)
	}
	for i, b := range blocks {
		header := len(b) << 3
		if i == len(blocks)-1 {
			header |= 1
		}
		if bytes.Count(b, b[:1]) == len(b) {
			header |= 2
			b = b[:1]
		}
		data = append(data, byte(header), byte(header>>8), byte(header>>16))
		data = append(data, b...)
	}
	return data, windowLog <= 27
}
