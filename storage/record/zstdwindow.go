package record

import "github.com/klauspost/compress/zstd"

// A streaming zstd encoder declares a window size that depends only on its compression level, up to 128 MiB,
// however little data follows. The decoder allocates the declared size. To keep small batches cheap, the
// decoder is given a frame header that declares SmallWindowBytes instead, if the whole frame fits in such a
// window.

// Frame layout, from RFC 8878 section 3.1.1.
const (
	zstdWindowAt         = 5              // position of the window descriptor
	zstdSmallWindow      = (23 - 10) << 3 // the descriptor for SmallWindowBytes
	zstdBlockHeaderBytes = 3
	zstdBlockMaxBytes    = 128 << 10
	zstdRLEBlock         = 1
)

// zstdWindow returns the window size needed to decode the first frame of src, which is between
// SmallWindowBytes and LargeWindowBytes. The second result is true if that is less than the frame declares.
func zstdWindow(src []byte) (bytes int, reduced bool) {
	var h zstd.Header
	if h.Decode(src) != nil {
		return SmallWindowBytes, false
	}
	declared := h.WindowSize
	if h.SingleSegment {
		declared = h.FrameContentSize
	}
	if declared <= SmallWindowBytes || declared > LargeWindowBytes { // the decoder will reject a window above LargeWindowBytes
		return SmallWindowBytes, false
	}
	if !h.SingleSegment && fitsBlocks(src[h.HeaderSize:], SmallWindowBytes/zstdBlockMaxBytes) {
		return SmallWindowBytes, true
	}
	return int(declared), false
}

// fitsBlocks reports whether a frame has at most n blocks, and no other frame follows it. The first argument is
// the input after the frame header.
func fitsBlocks(blocks []byte, n int) bool {
	const checksumBytes = 4
	for range n {
		if len(blocks) < zstdBlockHeaderBytes {
			return false
		}
		header := int(blocks[0]) | int(blocks[1])<<8 | int(blocks[2])<<16
		last := header&1 == 1
		kind := header >> 1 & 3
		size := header >> 3
		if kind == zstdRLEBlock {
			size = 1
		}
		blocks = blocks[min(zstdBlockHeaderBytes+size, len(blocks)):]
		if last {
			return len(blocks) <= checksumBytes
		}
	}
	return false
}
