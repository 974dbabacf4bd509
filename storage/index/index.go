// Package index owns the layouts of a segment's derived index files and the searches in them. It does no I/O:
// storage reads and writes the bytes.
//
//	.index      8 bytes an entry: relative offset int32 | position int32
//	            (last offset of a batch, where that batch begins)
//	.timeindex 12 bytes an entry: timestamp int64 | relative offset int32
//	            (the largest timestamp so far, the last offset of its batch)
//	.txnindex  34 bytes an entry: version int16 = 0 | producer id | first offset |
//	            last offset | last stable offset, int64 each
//
// All numbers are big-endian, as in Kafka. Offsets are relative to the segment's base offset. An index is
// sparse: a lookup returns the nearest lower entry, and the log is scanned from there.
package index

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrDamaged means that an index file is invalid and must be rebuilt.
var ErrDamaged = errors.New("index is damaged")

// Entry sizes in bytes.
const (
	OffsetEntrySize = 8
	TimeEntrySize   = 12
	TxnEntrySize    = 34
)

// PageSize is the unit in which an index is read from disk. The first key of each page stays in memory.
const PageSize = 4096

// MaxEntries returns the number of entries that fit in an index file of maxBytes bytes. It rounds down, as
// Kafka does.
func MaxEntries(maxBytes int32, entrySize int) int { return int(maxBytes) / entrySize }

// Offset is an entry of an offset index.
type Offset struct {
	Rel      int32 // last offset of the batch, relative to the segment's base
	Position int32 // where the batch begins in the segment
}

// AppendOffset appends e's bytes to b.
func AppendOffset(b []byte, e Offset) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.Rel))
	return binary.BigEndian.AppendUint32(b, uint32(e.Position))
}

// OffsetAt decodes entry i of b.
func OffsetAt(b []byte, i int) Offset {
	e := b[i*OffsetEntrySize:]
	return Offset{int32(binary.BigEndian.Uint32(e)), int32(binary.BigEndian.Uint32(e[4:]))}
}

// FloorOffset returns the index of the last entry of b with Rel ≤ rel, or -1.
func FloorOffset(b []byte, rel int32) int {
	return floor(len(b)/OffsetEntrySize, func(i int) bool { return OffsetAt(b, i).Rel <= rel })
}

// FloorPosition returns the index of the last entry of b with Position ≤ pos, or -1.
func FloorPosition(b []byte, pos int32) int {
	return floor(len(b)/OffsetEntrySize, func(i int) bool { return OffsetAt(b, i).Position <= pos })
}

// CheckOffset verifies that b holds valid offset index entries for a segment of logSize bytes, and returns the
// last one. prev is the entry that precedes b in the file, or {-1, -1} if there is none.
func CheckOffset(b []byte, prev Offset, logSize int64) (Offset, error) {
	if len(b)%OffsetEntrySize != 0 {
		return prev, fmt.Errorf("%w: %d bytes are not a number of %d-byte entries", ErrDamaged, len(b), OffsetEntrySize)
	}
	for i := range len(b) / OffsetEntrySize {
		e := OffsetAt(b, i)
		if e.Rel <= prev.Rel || e.Position <= prev.Position || int64(e.Position) >= logSize {
			return prev, fmt.Errorf("%w: entry %d→%d after %d→%d in a log of %d bytes",
				ErrDamaged, e.Rel, e.Position, prev.Rel, prev.Position, logSize)
		}
		prev = e
	}
	return prev, nil
}

// Time is an entry of a time index.
type Time struct {
	Timestamp int64
	Rel       int32 // last offset of the batch with that timestamp, relative to the segment's base
}

// AppendTime appends e's bytes to b.
func AppendTime(b []byte, e Time) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.Timestamp))
	return binary.BigEndian.AppendUint32(b, uint32(e.Rel))
}

// TimeAt decodes entry i of b.
func TimeAt(b []byte, i int) Time {
	e := b[i*TimeEntrySize:]
	return Time{int64(binary.BigEndian.Uint64(e)), int32(binary.BigEndian.Uint32(e[8:]))}
}

// FloorTime returns the index of the last entry of b with Timestamp ≤ ts, or -1. A search for ts can start at
// the batch that this entry refers to, because all earlier batches are older than ts.
func FloorTime(b []byte, ts int64) int {
	return floor(len(b)/TimeEntrySize, func(i int) bool { return TimeAt(b, i).Timestamp <= ts })
}

// CheckTime verifies that b can follow prev in a time index, and returns its last entry.
func CheckTime(b []byte, prev Time) (Time, error) {
	if len(b)%TimeEntrySize != 0 {
		return prev, fmt.Errorf("%w: %d bytes are not a number of %d-byte entries", ErrDamaged, len(b), TimeEntrySize)
	}
	for i := range len(b) / TimeEntrySize {
		e := TimeAt(b, i)
		if e.Timestamp <= prev.Timestamp || e.Rel < prev.Rel || e.Rel < 0 {
			return prev, fmt.Errorf("%w: entry %d→%d after %d→%d", ErrDamaged, e.Timestamp, e.Rel, prev.Timestamp, prev.Rel)
		}
		prev = e
	}
	return prev, nil
}

// floor returns the last i in [0, n) for which ok(i) is true, or -1. ok must be true up to some i and false
// after it.
func floor(n int, ok func(i int) bool) int {
	lo, hi := 0, n
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if ok(mid) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// Txn is an aborted transaction of one producer in one partition.
type Txn struct {
	ProducerID       int64
	FirstOffset      int64 // the offset of the transaction's first record
	LastOffset       int64 // the offset of the transaction's abort marker
	LastStableOffset int64 // the partition's last stable offset once that marker was written
}

// AppendTxn appends e's bytes to b.
func AppendTxn(b []byte, e Txn) []byte {
	b = binary.BigEndian.AppendUint16(b, 0)
	for _, v := range [...]int64{e.ProducerID, e.FirstOffset, e.LastOffset, e.LastStableOffset} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

// ParseTxn decodes a transaction index of a segment that begins at base.
func ParseTxn(b []byte, base int64) ([]Txn, error) {
	if len(b)%TxnEntrySize != 0 {
		return nil, fmt.Errorf("%w: %d bytes are not a number of %d-byte entries", ErrDamaged, len(b), TxnEntrySize)
	}
	list := make([]Txn, 0, len(b)/TxnEntrySize)
	last := base - 1
	for ; len(b) > 0; b = b[TxnEntrySize:] {
		if v := binary.BigEndian.Uint16(b); v != 0 {
			return nil, fmt.Errorf("%w: transaction index version %d", ErrDamaged, v)
		}
		at := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[2+8*i:])) }
		e := Txn{at(0), at(1), at(2), at(3)}
		if e.LastOffset <= last || e.FirstOffset > e.LastOffset || e.FirstOffset < 0 {
			return nil, fmt.Errorf("%w: aborted transaction [%d, %d] after offset %d", ErrDamaged, e.FirstOffset, e.LastOffset, last)
		}
		last = e.LastOffset
		list = append(list, e)
	}
	return list, nil
}
