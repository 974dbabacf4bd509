package record

import (
	"encoding/binary"
	"io"

	"github.com/pierrec/lz4/v4"
)

// Java clients and librdkafka write one LZ4 frame of independent blocks without checksums. Go clients write a single
// block, and a checksum of the content. lz4Blocks decodes such frames straight from the batch, which saves a copy.
//
// All other frames are decoded by lz4.Reader. That takes two buffers of the declared block size from a sync.Pool, and Go clients
// declare 4 MiB. With many cores those buffers would cause collections, which empty the pool again.

const (
	lz4Version   = 1 << 6
	lz4Stored    = 1 << 31 // flag in a block's length for an uncompressed block
	lz4WordBytes = 4       // size of a block length, and of the end mark
)

// lz4Blocks yields the inflated blocks of one frame, in a buffer that it reuses.
type lz4Blocks struct {
	src   []byte // from the next block to the end of the frame
	block []byte
	max   int // the maximum uncompressed block size that the frame declares
	// checksum is that of the frame's only block after inflating, or empty.
	checksum []byte
}

// reset starts decoding src. It returns false unless src is exactly one complete frame of one of the two kinds.
func (l *lz4Blocks) reset(src []byte) bool {
	if len(src) < lz4MinHeadBytes || binary.LittleEndian.Uint32(src) != lz4Magic {
		return false
	}
	flags, sizes := src[4], src[5]
	if flags&^lz4FlagChecksum != lz4Version|lz4FlagAlone || sizes&^0x30 != 0x40 || src[6] != lz4HeadChecksum(src[4:6]) {
		return false
	}
	blockMax := 1 << (8 + 2*(sizes>>4))
	rest := src[lz4MinHeadBytes:]
	var checksum []byte
	if flags&lz4FlagChecksum != 0 && len(rest) >= lz4WordBytes {
		rest, checksum = rest[:len(rest)-lz4WordBytes], rest[len(rest)-lz4WordBytes:]
	}
	for blocks := 0; len(rest) >= lz4WordBytes; blocks++ {
		word := binary.LittleEndian.Uint32(rest)
		n := int(word &^ lz4Stored)
		rest = rest[lz4WordBytes:]
		if word == 0 && len(rest) == 0 && (checksum == nil || blocks == 1) {
			l.checksum = checksum
			l.src = src[lz4MinHeadBytes:]
			l.max = blockMax
			return true
		}
		if n == 0 || n > min(blockMax, len(rest)) {
			break
		}
		rest = rest[n:]
	}
	return false
}

// next inflates the next block. It returns io.EOF at the end.
func (l *lz4Blocks) next() ([]byte, error) {
	block, err := l.inflate()
	if err == nil && l.checksum != nil && xxh32(block) != binary.LittleEndian.Uint32(l.checksum) {
		return nil, lz4.ErrInvalidFrameChecksum
	}
	return block, err
}

func (l *lz4Blocks) inflate() ([]byte, error) {
	word := binary.LittleEndian.Uint32(l.src)
	if word == 0 {
		return nil, io.EOF
	}
	end := lz4WordBytes + int(word&^lz4Stored)
	chunk := l.src[lz4WordBytes:end:end]
	l.src = l.src[end:]
	if word&lz4Stored != 0 {
		return chunk, nil
	}
	// The buffer grows until the block fits, because a block does not declare its uncompressed size. Allocating
	// l.max at once would waste memory, as some clients always declare a maximum of 4 MiB.
	for size := max(len(l.block), inflateWindowBytes); ; size *= 4 {
		size = min(size, l.max)
		if size > len(l.block) {
			l.block = make([]byte, size)
		}
		n, err := lz4.UncompressBlock(chunk, l.block[:size])
		if err == nil || size == l.max {
			return l.block[:n], err
		}
	}
}
