package segment

import (
	"encoding/binary"
	"io"
	"math"

	"seedlog/clock/task"
	"seedlog/storage/record"
)

// EndsWithin reports whether the file ends within the batch at pos. Whatever looks like a batch after pos is then only
// record data. The batch's length alone does not show that, because it may be damaged. The lengths of its records and of
// their fields must agree with it, so the result is false for a compressed batch.
//
// want has the offset that the batch should begin with, and the offset that the segment is known to reach. Either may be -1.
func (s *Scanner) EndsWithin(t *task.T, pos int64, want Range) bool {
	head, err := s.Peek(t, pos, record.HeaderSize)
	if err != nil {
		return false
	}
	b, err := ParseBatch(head)
	b.Pos = pos
	if err != nil || b.Magic != record.MagicV2 || b.Codec() != 0 || b.End() <= s.limit {
		return false
	}

	f := framing{t: t, sc: s, pos: pos + record.HeaderSize}
	for i := int32(0); i < b.Count && f.err == nil; i++ {
		end := f.recordEnd(b.End())
		f.require((end == b.End()) == (i+1 == b.Count))
		f.skipRecord(end, i, b.LastOffsetDelta)
	}
	switch {
	case !f.cut:
		return false
	case f.pos == s.limit:
		return true // the fields lead exactly to the end of the file
	case b.BaseOffset != want.From:
		return false
	}
	// The file ends within a field. It also looks like that if a misdirected write has put the start of a long batch over
	// intact ones, but then the file still ends with the segment's last batch.
	return b.NextOffset() == want.To || !s.endsWithBatch(t, pos, s.limit, want.To)
}

// DamagedEnd returns where the damaged batch at pos ends, or pos if its structure does not show that. Its records must lead
// exactly to the end that its length announces, to another batch or to the end of the file. Otherwise its length must lead to the end of the file.
func (s *Scanner) DamagedEnd(t *task.T, pos int64) int64 {
	head, err := s.Peek(t, pos, record.HeaderSize)
	if err != nil {
		return pos
	}
	announced := pos + record.LogOverhead + int64(binary.BigEndian.Uint32(head[8:]))
	end := s.recordsEnd(t, pos)
	if end == pos || (end != announced && !s.isBoundary(t, end)) {
		if announced != s.limit {
			return pos
		}
		end = announced
	}
	if s.endsWithBatch(t, pos+1, end, -1) {
		return pos // a wrong length may have led past that intact batch
	}
	return end
}

// recordsEnd returns where the well-formed records after the header at pos end, or pos if there are none.
func (s *Scanner) recordsEnd(t *task.T, pos int64) int64 {
	f := framing{t: t, sc: s, pos: pos + record.HeaderSize}
	for i := int32(0); ; i++ {
		f.skipRecord(f.recordEnd(s.limit), i, math.MaxInt32)
		if f.err != nil {
			return pos
		}
		pos = f.pos
	}
}

// isBoundary reports whether the file ends at pos, or a batch begins there whose header or first record is well formed.
func (s *Scanner) isBoundary(t *task.T, pos int64) bool {
	head, err := s.Peek(t, pos, record.HeaderSize)
	if err != nil {
		return pos == s.limit
	}
	_, err = record.ParseHeader(head)
	return err == nil || s.recordsEnd(t, pos) > pos
}

// endsWithBatch reports whether the bytes from pos to end may end with an intact batch that reaches the given offset.
func (s *Scanner) endsWithBatch(t *task.T, pos, end, offset int64) bool {
	for ; pos+minMessageBytes <= end; pos++ {
		head, err := s.Peek(t, pos, int(min(end-pos, record.HeaderSize)))
		if err != nil {
			return true
		}
		if pos+record.LogOverhead+int64(binary.BigEndian.Uint32(head[8:])) != end {
			continue
		}
		b, err := ParseBatch(head)
		b.Pos = pos
		if err == nil && b.NextOffset() >= offset && s.Check(t, &b) == nil {
			return true
		}
	}
	return false
}

// framing follows the lengths within an uncompressed batch. It stops at the first error.
type framing struct {
	t   *task.T
	sc  *Scanner
	pos int64
	err error
	cut bool // the error is that the file has ended
}

// recordEnd reads the length of a record, and returns where the record ends.
func (f *framing) recordEnd(limit int64) int64 {
	size := f.varint()
	f.require(0 < size && size <= limit-f.pos)
	return f.pos + size
}

// skipRecord moves past the fields of a batch's i-th record.
func (f *framing) skipRecord(end int64, i, lastDelta int32) {
	f.require(f.varint() == 0) // the attributes
	f.varint()                 // the timestamp delta
	delta := f.varint()
	f.require(int64(i) <= delta && delta <= int64(lastDelta))
	f.skipField(end) // the key
	f.skipField(end) // the value
	for headers := f.varint(); headers > 0 && f.err == nil; headers-- {
		f.skipField(end)
		f.skipField(end)
	}
	f.require(f.pos == end)
}

func (f *framing) skipField(recordEnd int64) {
	n := f.varint()
	f.require(-1 <= n && n <= recordEnd-f.pos)
	if f.err == nil {
		f.pos += max(n, 0)
	}
	if f.err == nil && f.pos > f.sc.limit {
		f.cut = true
		f.err = io.EOF
	}
}

func (f *framing) require(ok bool) {
	if f.err == nil && !ok {
		f.err = ErrBadBatch
	}
}

func (f *framing) varint() (n int64) {
	if f.err == nil {
		n, f.err = binary.ReadVarint(f)
	}
	return n
}

// ReadByte implements io.ByteReader.
func (f *framing) ReadByte() (byte, error) {
	if f.pos == f.sc.limit {
		f.cut = true
		return 0, io.EOF
	}
	b, err := f.sc.Peek(f.t, f.pos, 1)
	if err != nil {
		return 0, err
	}
	f.pos++
	return b[0], nil
}
