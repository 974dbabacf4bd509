package record

import (
	"encoding/binary"
	"hash/crc32"
)

// This file is the fast path of record validation. The fast path accepts ordinary, valid records and never
// rejects a record. It stops at an unusual or invalid record, and leaves that record to walkRecord and
// walk.record.

const (
	// shortMax is above every varint of up to three bytes, before zigzag decoding.
	shortMax = 1 << 21
	// skimSlack is the number of bytes that must remain in the buffer after a record for skim to handle that
	// record. This margin lets skim load varints as whole words without reading past the buffer.
	skimSlack = 20
	// crcPieceBytes is how much is checksummed at a time. It fits the L1 cache, and is a multiple of hash/crc32's
	// block size.
	crcPieceBytes = 6 * 3 * 1344
)

// shortVarint reads the varint at b[p:], without zigzag decoding. At least four bytes must remain in b from
// position p on. If the varint is longer than three bytes, u is not its value, but is at least shortMax.
func shortVarint(b []byte, p int) (u, next int) {
	x := int(binary.LittleEndian.Uint32(b[p:]))
	if x&0x80 == 0 {
		return x & 0x7f, p + 1
	}
	if x&0x8000 == 0 {
		return x&0x7f | x>>1&0x3f80, p + 2
	}
	return x&0x7f | x>>1&0x3f80 | x>>2&0x3fc000, p + 3
}

// isLength reports whether u, a result of shortVarint, is a non-negative varint of at most three bytes.
func isLength(u int) bool { return u&(shortMax|1) == 0 }

// zigzagNull is the zigzag encoding of -1, which is the length of a null key or value.
const zigzagNull = 1

// skim validates records from the start of b until one needs the slow path, and returns the number of bytes
// that it has accepted.
func (w *walk) skim(b []byte) (n int) {
	if w.badType {
		return 0
	}
	for limit := len(b) - skimSlack; n <= limit && w.info.Count < w.want; {
		size, p := shortVarint(b, n)
		end := p + size>>1
		delta, p := shortVarint(b, p+1) // the timestamp delta; p+1 skips the attributes byte
		offset, p := shortVarint(b, p)
		key, p := shortVarint(b, p)
		if !isLength(size) || end > limit || delta >= shortMax || !isLength(offset) || offset>>1 != int(w.info.Count) {
			break
		}
		p += key >> 1
		if p >= end || (!isLength(key) && (key != zigzagNull || w.needKey)) {
			break
		}
		value, p := shortVarint(b, p)
		p += value >> 1
		if p >= end || (!isLength(value) && value != zigzagNull) {
			break
		}
		if (b[p] != 0 || p+1 != end) && !onlyHeaders(b[p:end]) {
			break
		}
		ts := w.base + unzigzag64(uint64(delta))
		if ts < w.lo || ts > w.hi {
			break
		}
		if ts > w.info.MaxTimestamp {
			w.info.MaxTimestamp = ts
			w.info.OffsetOfMaxTimestamp = w.info.Count
		}
		w.info.Count++
		n = end
	}
	return n
}

// onlyHeaders reports whether b consists of a header count and exactly that many headers.
func onlyHeaders(b []byte) bool {
	count, n := varint(b)
	if n == 0 {
		return false
	}
	end, bad := walkHeaders(b, n, count)
	return bad == "" && end == len(b)
}

// checksumAndSkim computes the CRC of an uncompressed batch piece by piece, and skims each piece while
// it is in the cache. It returns the records that are left to walk.
func (w *walk) checksumAndSkim(batch []byte) (sum uint32, rest []byte) {
	walked := HeaderSize
	for at := attributesAt; at < len(batch); {
		end := min(at+crcPieceBytes, len(batch))
		sum = crc32.Update(sum, castagnoli, batch[at:end])
		walked += w.skim(batch[walked:end])
		at = end
	}
	return sum, batch[walked:]
}
