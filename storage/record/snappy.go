package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/golang/snappy"
)

// Snappy data has two formats, distinguished by the first eight bytes. Java clients write xerial framing: a
// 16-byte header (magic, version, lowest compatible version), then blocks with 4-byte big-endian length
// prefixes. Other clients write one bare block. Each block is decompressed whole, so its size is limited.

const (
	xerialMagic      = "\x82SNAPPY\x00"
	xerialHeaderSize = 16
)

var errSnappyBlock = errors.New("block length out of bounds")

// snappyBlocks yields the inflated blocks of one batch, in a buffer that it reuses.
type snappyBlocks struct {
	src    []byte
	block  []byte
	max    int
	framed bool
}

func (s *snappyBlocks) reset(src []byte, max int) {
	s.src = src
	s.max = max
	s.framed = len(src) >= xerialHeaderSize && string(src[:len(xerialMagic)]) == xerialMagic
	if s.framed {
		s.src = src[xerialHeaderSize:]
	}
}

// next decompresses the next block. Its argument limits the block's decompressed size. It returns io.EOF at
// the end.
func (s *snappyBlocks) next(left int64) ([]byte, error) {
	chunk, err := s.chunk()
	if err != nil {
		return nil, err
	}
	n, err := snappy.DecodedLen(chunk)
	if err != nil {
		return nil, err
	}
	if int64(n) > left {
		return nil, fmt.Errorf("%w: a snappy block of %d bytes", ErrTooLarge, n)
	}
	// Three bytes of snappy expand to at most 64, so a block that declares more than 22 times its compressed size
	// is invalid.
	if n > s.max || n > 22*len(chunk) {
		return nil, fmt.Errorf("%w: %d", errSnappyBlock, n)
	}
	// This snappy decoder was chosen because it is written in assembly and rejects S2, an extension of the snappy
	// format that other Kafka clients cannot read.
	s.block, err = snappy.Decode(s.block[:cap(s.block)], chunk)
	return s.block, err
}

func (s *snappyBlocks) chunk() ([]byte, error) {
	if len(s.src) == 0 {
		return nil, io.EOF
	}
	if !s.framed {
		chunk := s.src
		s.src = nil
		return chunk, nil
	}
	// Streams may be concatenated, so skip any further headers. A header cannot be mistaken for a block length:
	// read as a length, its first bytes are negative.
	for len(s.src) >= xerialHeaderSize && string(s.src[:len(xerialMagic)]) == xerialMagic {
		s.src = s.src[xerialHeaderSize:]
	}
	if len(s.src) < 4 {
		return nil, io.ErrUnexpectedEOF
	}
	n := int(int32(binary.BigEndian.Uint32(s.src)))
	if n <= 0 || n > len(s.src)-4 {
		return nil, fmt.Errorf("%w: %d of %d left", errSnappyBlock, n, len(s.src)-4)
	}
	chunk := s.src[4 : 4+n]
	s.src = s.src[4+n:]
	return chunk, nil
}
