package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// ErrBadBatch means that the bytes at a position are not a whole batch with a valid CRC.
var ErrBadBatch = errors.New("no valid batch")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is one batch, or one legacy message (set), found in a segment.
type Batch struct {
	record.Header       // for magic 0 and 1, only the fields that those formats have
	Pos           int64 // the batch's byte position in the segment
	Bytes         int64
}

// End is the position after the batch.
func (b *Batch) End() int64 { return b.Pos + b.Bytes }

// Scanner iterates over the batches of a file. It reads whole batches only on request.
type Scanner struct {
	file  disk.File
	pos   int64 // the file position of the next batch
	limit int64 // where the valid part of the file ends
	chunk int   // bytes read at a time
	buf   []byte
	at    int64 // file position of buf[0]
}

// Read sizes for a Scanner. LookupChunk is about the distance between two index entries.
const (
	LookupChunk = 4096 + 1024
	ReplayChunk = 64 << 10
)

// NewScanner returns a Scanner for the positions [pos, limit) of f. chunk is the number of bytes to read at a
// time, and buf is a buffer to reuse, or nil.
func NewScanner(f disk.File, pos, limit int64, chunk int, buf []byte) Scanner {
	return Scanner{file: f, pos: pos, limit: limit, chunk: chunk, buf: buf[:0]}
}

// Position is where the next batch begins.
func (s *Scanner) Position() int64 { return s.pos }

// MoveTo sets where the next batch begins.
func (s *Scanner) MoveTo(pos int64) { s.pos = pos }

// SetChunk sets how many bytes are read at a time.
func (s *Scanner) SetChunk(n int) { s.chunk = n }

// Buffer returns the scanner's memory for reuse.
func (s *Scanner) Buffer() []byte { return s.buf }

// Source is the file that is read.
func (s *Scanner) Source() disk.File { return s.file }

// Next returns the batch at the current position and advances past it. ok is false at the end of the file. The
// error is ErrBadBatch for invalid data. Any other error comes from the disk.
func (s *Scanner) Next(t *task.T) (b Batch, ok bool, err error) {
	left := s.limit - s.pos
	if left <= 0 {
		return b, false, nil
	}
	head, err := s.Peek(t, s.pos, int(min(left, record.HeaderSize)))
	if err != nil {
		return b, false, err
	}
	if b, err = ParseBatch(head); err != nil {
		return b, false, fmt.Errorf("%w at position %d: %w", ErrBadBatch, s.pos, err)
	}
	if b.Bytes > left {
		return b, false, fmt.Errorf("%w at position %d: %d bytes announced, %d left", ErrBadBatch, s.pos, b.Bytes, left)
	}
	b.Pos = s.pos
	s.pos += b.Bytes
	return b, true, nil
}

// ParseBatch reads the header of a batch of any magic.
func ParseBatch(head []byte) (Batch, error) {
	offset, size, magic, err := record.Peek(head)
	if err != nil {
		return Batch{}, err
	}
	if magic == record.MagicV2 {
		h, err := record.ParseHeader(head)
		if err == nil && (h.LastOffsetDelta < 0 || h.BaseOffset < 0) {
			err = fmt.Errorf("offsets %d+%d", h.BaseOffset, h.LastOffsetDelta)
		}
		return Batch{Header: h, Bytes: int64(size)}, err
	}
	if magic < 0 || magic > 1 || offset < 0 {
		return Batch{}, fmt.Errorf("magic %d, offset %d", magic, offset)
	}
	b := Batch{Bytes: int64(size)}
	b.Header = record.Header{
		BaseOffset: offset, Length: int32(size - record.LogOverhead), LeaderEpoch: record.NoLeaderEpoch,
		Magic: magic, MaxTimestamp: record.NoTimestamp, ProducerID: record.NoProducerID,
		ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence, Count: 1,
	}
	if magic == 1 && len(head) >= legacyTimestampAt+8 {
		b.MaxTimestamp = int64(binary.BigEndian.Uint64(head[legacyTimestampAt:]))
	}
	return b, nil
}

// These are byte positions within a message of magic 0 or 1. They locate its CRC, the first byte that the CRC
// covers, and its timestamp.
const (
	legacyCRCAt       = 12
	legacyCheckedAt   = 16
	legacyTimestampAt = 18
	checkedAt         = 21 // first byte that the CRC covers in magic 2
)

// Check verifies the CRC of b. It reads a large batch in pieces.
func (s *Scanner) Check(t *task.T, b *Batch) error {
	at := int64(checkedAt)
	sum := b.CRC
	table := castagnoli
	if b.Magic < record.MagicV2 {
		head, err := s.Peek(t, b.Pos, legacyCheckedAt)
		if err != nil {
			return err
		}
		at = legacyCheckedAt
		sum = binary.BigEndian.Uint32(head[legacyCRCAt:])
		table = crc32.IEEETable
	}
	var crc uint32
	for at < b.Bytes {
		piece, err := s.Peek(t, b.Pos+at, int(min(b.Bytes-at, int64(s.chunk))))
		if err != nil {
			return err
		}
		crc = crc32.Update(crc, table, piece)
		at += int64(len(piece))
	}
	if crc != sum {
		return fmt.Errorf("%w at position %d: CRC %08x stored, %08x computed, offset %d",
			ErrBadBatch, b.Pos, sum, crc, b.BaseOffset)
	}
	return nil
}

// IntactAt reports whether a whole batch with a valid CRC begins at pos. It keeps the scanner's position. Any error comes from the disk.
func (s *Scanner) IntactAt(t *task.T, pos int64) (bool, error) {
	defer s.MoveTo(s.pos)
	s.MoveTo(pos)
	b, ok, err := s.Next(t)
	if ok {
		err = s.Check(t, &b)
	}
	if errors.Is(err, ErrBadBatch) {
		return false, nil
	}
	return ok && err == nil, err
}

// Bytes reads all of b. The slice is valid until the next call.
func (s *Scanner) Bytes(t *task.T, b *Batch) ([]byte, error) { return s.Peek(t, b.Pos, int(b.Bytes)) }

// Peek returns n bytes at the position, from the buffer if they are there.
func (s *Scanner) Peek(t *task.T, pos int64, n int) ([]byte, error) {
	if pos >= s.at && pos+int64(n) <= s.at+int64(len(s.buf)) {
		return s.buf[pos-s.at:][:n], nil
	}
	want := int(min(max(int64(n), int64(s.chunk)), s.limit-pos))
	if cap(s.buf) < want {
		s.buf = make([]byte, want)
	}
	s.buf = s.buf[:want]
	s.at = pos
	got, err := s.file.ReadAt(t, s.buf, pos)
	s.buf = s.buf[:got]
	if got >= n {
		return s.buf[:n], nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w at position %d: the file ends", ErrBadBatch, pos)
	}
	return nil, err
}

// Verified is like Bytes, but also checks the CRC.
func (s *Scanner) Verified(t *task.T, b *Batch) ([]byte, error) {
	if b.Bytes > verifyFirstBytes {
		if err := s.Check(t, b); err != nil {
			return nil, err
		}
	}
	whole, err := s.Bytes(t, b)
	if err != nil {
		return nil, err
	}
	return whole, s.Check(t, b)
}

// verifyFirstBytes is the size above which a batch is checked in pieces before memory is allocated
// for it: its length field may be damaged.
const verifyFirstBytes = 8 << 20

// FirstBatch parses the first batch in its argument, which must have magic 2. It returns the batch's header and
// the batch's bytes.
func FirstBatch(rest []byte) (Batch, []byte, error) {
	h, err := record.ParseHeader(rest)
	if err != nil {
		return Batch{}, nil, err
	}
	if h.Size() > len(rest) {
		return Batch{}, nil, fmt.Errorf("%w: %d bytes of a batch of %d", record.ErrShort, len(rest), h.Size())
	}
	return Batch{Header: h, Bytes: int64(h.Size())}, rest[:h.Size()], nil
}

// IsEmpty reports whether the batch is a header without records.
func (b *Batch) IsEmpty() bool {
	return b.Bytes == record.HeaderSize && b.Magic == record.MagicV2 && b.Count == 0
}

// BaseOffsetOf returns the base offset of the batch that starts at head[0], without parsing the rest of the
// header.
func BaseOffsetOf(head []byte) int64 { return int64(binary.BigEndian.Uint64(head)) }
