package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
)

// Kafka's first clients included the frame's magic number in the LZ4 header checksum (KAFKA-3160). Message
// sets of magic 0 carry that wrong checksum, so it is corrected before the decoder checks it.

const (
	lz4Magic        = 0x184D2204
	lz4HeadMax      = 4 + 2 + 8 + 4 + 1 // magic, FLG, BD, content size, dictionary, checksum
	lz4FlagAlone    = 1 << 5            // blocks do not depend on the ones before
	lz4FlagSize     = 1 << 3
	lz4FlagChecksum = 1 << 2 // a checksum of the content follows the end mark
	lz4FlagDictID   = 1 << 0
	lz4MinHeadBytes = 7
)

var errLz4Frame = errors.New("not an LZ4 frame")

// errLz4Dependent rejects an LZ4 frame whose blocks depend on earlier ones. Kafka's Java consumers cannot
// decode such a frame, so they would be stuck at that batch.
var errLz4Dependent = errors.New("an LZ4 frame of dependent blocks")

// lz4Head is an io.Reader that returns the bytes of an LZ4 frame, with the wrong header checksum of a magic 0
// message replaced by the correct one.
type lz4Head struct {
	head [lz4HeadMax]byte
	left []byte
	rest *bytes.Reader
}

func (h *lz4Head) reset(src []byte, magic int8, rest *bytes.Reader) error {
	h.left = nil
	h.rest = rest
	if len(src) < lz4MinHeadBytes || binary.LittleEndian.Uint32(src) != lz4Magic {
		return errLz4Frame
	}
	if src[4]&lz4FlagAlone == 0 {
		return errLz4Dependent
	}
	if magic >= 1 {
		return nil
	}
	size := lz4MinHeadBytes
	if src[4]&lz4FlagSize != 0 {
		size += 8
	}
	if src[4]&lz4FlagDictID != 0 {
		size += 4
	}
	if len(src) < size {
		return io.ErrUnexpectedEOF
	}
	copy(h.head[:], src[:size])
	h.head[size-1] = lz4HeadChecksum(h.head[4 : size-1])
	h.left = h.head[:size]
	_, err := rest.Seek(int64(size), io.SeekStart)
	return err
}

// Read implements io.Reader.
func (h *lz4Head) Read(p []byte) (int, error) {
	if len(h.left) > 0 {
		n := copy(p, h.left)
		h.left = h.left[n:]
		return n, nil
	}
	return h.rest.Read(p)
}

// lz4HeadChecksum returns the header checksum for the LZ4 frame descriptor b.
func lz4HeadChecksum(b []byte) byte { return byte(xxh32(b) >> 8) }

// xxh32 returns the XXH32 hash of b with seed 0, which is the checksum of the LZ4 frame format. The LZ4 library does not export its own.
func xxh32(b []byte) uint32 {
	const (
		p1 = 2654435761
		p2 = 2246822519
		p3 = 3266489917
		p4 = 668265263
		p5 = 374761393
	)
	size := uint32(len(b))
	h := uint32(p5)
	if len(b) >= 16 {
		round := func(lane uint32, word []byte) uint32 {
			return bits.RotateLeft32(lane+binary.LittleEndian.Uint32(word)*p2, 13) * p1
		}
		var v1, v2, v3, v4 uint32 = (p1 + p2) % (1 << 32), p2, 0, 1<<32 - p1
		for ; len(b) >= 16; b = b[16:] {
			v1 = round(v1, b[0:4])
			v2 = round(v2, b[4:8])
			v3 = round(v3, b[8:12])
			v4 = round(v4, b[12:16])
		}
		h = bits.RotateLeft32(v1, 1) + bits.RotateLeft32(v2, 7) + bits.RotateLeft32(v3, 12) + bits.RotateLeft32(v4, 18)
	}
	h += size
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*p3, 17) * p4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*p5, 11) * p1
	}
	h ^= h >> 15
	h *= p2
	h ^= h >> 13
	h *= p3
	return h ^ h>>16
}
