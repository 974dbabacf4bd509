// Package gunzip decodes gzip data (RFC 1952 and RFC 1951) that is wholly in memory.
//
// A streaming reader takes its input byte by byte and copies its output. This decoder loads eight bytes at a time,
// and lends out its own buffer. It handles only what Kafka clients usually send: one valid member with a plain header.
// For anything else it returns [ErrUnusual], and a general reader must decide.
package gunzip

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// ErrUnusual means that the data is damaged, or uses a feature that the decoder lacks.
var ErrUnusual = errors.New("gunzip: damaged or unusual data")

const (
	plainHeader  = "\x1f\x8b\x08\x00" // the magic number, the method deflate, and no optional field
	headerBytes  = 10
	trailerBytes = 8

	historyBytes = 32 << 10  // the longest distance of a match
	bufferBytes  = 128 << 10 // a power of two, so that a mask replaces bounds checks
	// stepBytes exceeds what one step of decodeSymbols writes: a match of 258 bytes, rounded up to whole words.
	stepBytes = 288
	// fullAt is the position in the buffer at which the decoder pauses.
	fullAt = bufferBytes - stepBytes
)

// phase says what the decoder reads next.
type phase uint8

const (
	unusual phase = iota
	blockHeader
	storedBytes
	symbols
	trailer
	finished
)

// Decoder decodes one input at a time, in about 140 KiB of memory. Call Reset before the first use.
type Decoder struct {
	in     bitReader
	phase  phase
	final  bool // the current block is the last
	stored int  // the bytes of a stored block that have not been copied
	fixed  bool // the tables hold the fixed codes

	crc, size uint32 // of the output so far
	end       int    // the length of the output in out

	literals, distances table
	out                 [bufferBytes + stepBytes]byte
}

// Reset starts decoding src. The decoder refers to src until the next Reset.
func (d *Decoder) Reset(src []byte) {
	d.in = bitReader{src: src, at: headerBytes}
	d.phase = unusual
	d.final = false
	d.crc = 0
	d.size = 0
	d.end = 0
	if len(src) > headerBytes+trailerBytes && string(src[:len(plainHeader)]) == plainHeader {
		d.phase = blockHeader
	}
}

// Next returns the next bytes of the output, which are valid until the next call. It returns io.EOF after the last
// bytes. The bytes that it has returned before ErrUnusual are those that a general reader returns first.
func (d *Decoder) Next() ([]byte, error) {
	if d.end >= fullAt {
		d.end = copy(d.out[:], d.out[d.end-historyBytes:d.end])
	}
	from := d.end
	for d.phase != unusual && d.phase < trailer && d.end < fullAt {
		switch d.phase {
		case blockHeader:
			d.phase = d.readBlockHeader()
		case storedBytes:
			d.phase = d.copyStored()
		default:
			d.phase = d.decodeSymbols()
		}
		if d.in.consumed() > len(d.in.src)-trailerBytes {
			d.phase = unusual
		}
	}
	out := d.out[from:d.end]
	d.crc = crc32.Update(d.crc, crc32.IEEETable, out)
	d.size += uint32(len(out))
	if d.phase == trailer {
		d.phase = d.readTrailer()
	}
	switch {
	case d.phase == unusual:
		return nil, ErrUnusual
	case len(out) == 0:
		return nil, io.EOF
	}
	return out, nil
}

func (d *Decoder) readTrailer() phase {
	rest := d.in.src[d.in.consumed():]
	if len(rest) != trailerBytes || binary.LittleEndian.Uint32(rest) != d.crc || binary.LittleEndian.Uint32(rest[4:]) != d.size {
		return unusual
	}
	return finished
}

func (d *Decoder) afterBlock() phase {
	if d.final {
		return trailer
	}
	return blockHeader
}

func (d *Decoder) copyStored() phase {
	n := copy(d.out[d.end:fullAt], d.in.src[d.in.at:d.in.at+d.stored])
	d.end += n
	d.in.at += n
	d.stored -= n
	if d.stored > 0 {
		return storedBytes
	}
	return d.afterBlock()
}

// bitReader reads src from the least significant bit of each byte on. It reads zeros beyond the end of src.
type bitReader struct {
	src   []byte // at least eight bytes
	at    int    // the first byte that count does not cover
	bits  uint64
	count uint // how many of the lowest bits are valid
}

// word returns the eight bytes of src at a position.
func word(src []byte, at int) uint64 {
	if last := len(src) - 8; at > last {
		return binary.LittleEndian.Uint64(src[last:]) >> (8 * uint(at-last))
	}
	return binary.LittleEndian.Uint64(src[at:])
}

// fill makes at least 56 bits available.
func (r *bitReader) fill() {
	r.bits |= word(r.src, r.at) << (r.count & 63)
	r.at += int(63-r.count) >> 3
	r.count |= 56
}

// take consumes n available bits.
func (r *bitReader) take(n uint) int {
	v := r.bits & (1<<n - 1)
	r.bits = r.bits >> n
	r.count -= n
	return int(v)
}

// consumed returns the number of bytes from which a bit was taken.
func (r *bitReader) consumed() int { return r.at - int(r.count>>3) }
