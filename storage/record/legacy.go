package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// Messages of magic 0 and 1, as Kafka wrote them before 0.11. Read only.
//
//	offset  size  field
//	     0     8  offset
//	     8     4  length of what follows
//	    12     4  CRC-32 (IEEE) of [16, end)
//	    16     1  magic
//	    17     1  attributes: codec 0-2, timestamp type 3 (magic 1)
//	    18     8  timestamp, only magic 1
//	     …     4  key length, -1 null; key; value length, -1 null; value
//
// The value of a compressed message, the wrapper, is a message set. In magic 1 the inner offsets are relative,
// and the wrapper has the absolute offset of the last inner message. In magic 0 all offsets are absolute. With
// LogAppendTime, the wrapper's timestamp applies to all inner messages.

const (
	legacyOverheadV0 = 4 + 1 + 1 + 4 + 4
	legacyOverheadV1 = legacyOverheadV0 + 8
	legacyKeyAtV0    = 18
	legacyKeyAtV1    = 26
)

// Message is one message of magic 0 or 1. If it is compressed, it is a wrapper: its value holds further
// messages.
type Message struct {
	Offset    int64 // for a wrapper, the offset of its last inner message
	Size      int   // in bytes, including the offset and length fields
	CRC       uint32
	Magic     int8
	Codec     Codec
	Type      TimestampType
	Timestamp int64 // in milliseconds; -1 for magic 0, which has no timestamp
	Key       []byte
	Value     []byte
	valid     bool
}

// Valid reports whether the CRC matches.
func (m *Message) Valid() bool { return m.valid }

// ParseMessage decodes the message of magic 0 or 1 at the start of b. Key and Value point into b. It returns
// ErrShort for a partial message, ErrMagic for magic 2, and ErrCorrupt for impossible lengths. A wrong CRC is
// reported only by Valid.
func ParseMessage(b []byte) (Message, error) {
	offset, size, magic, err := Peek(b)
	if err != nil {
		return Message{}, err
	}
	if magic < 0 || magic > 1 {
		return Message{}, fmt.Errorf("%w nor older: %d at offset %d", ErrMagic, magic, offset)
	}
	if size > len(b) {
		return Message{}, fmt.Errorf("%w: %d bytes of the message of %d at offset %d", ErrShort, len(b), size, offset)
	}
	b = b[:size:size]
	m := Message{
		Offset: offset, Size: size, Magic: magic, CRC: binary.BigEndian.Uint32(b[12:]),
		Codec: Codec(b[17] & byte(codecMask)), Type: NoTimestampType, Timestamp: NoTimestamp,
		valid: crc32.ChecksumIEEE(b[16:]) == binary.BigEndian.Uint32(b[12:]),
	}
	at := legacyKeyAtV0
	if magic == 1 {
		at = legacyKeyAtV1
		if size < LogOverhead+legacyOverheadV1 {
			return m, fmt.Errorf("%w: message of %d bytes at offset %d (magic 1)", ErrCorrupt, size, offset)
		}
		m.Type = Attributes(b[17]).TimestampType()
		m.Timestamp = int64(binary.BigEndian.Uint64(b[18:]))
	}
	var ok bool
	m.Key, at, ok = takeLegacy(b, at)
	if ok {
		m.Value, at, ok = takeLegacy(b, at)
	}
	if !ok || at != size {
		return m, fmt.Errorf("%w: key and value do not fit the message of %d bytes at offset %d", ErrCorrupt, size, offset)
	}
	return m, nil
}

func takeLegacy(b []byte, at int) (v []byte, next int, ok bool) {
	if len(b)-at < 4 {
		return nil, at, false
	}
	n := int(int32(binary.BigEndian.Uint32(b[at:])))
	at += 4
	if n < 0 {
		return nil, at, n == -1
	}
	if n > len(b)-at {
		return nil, at, false
	}
	return b[at : at+n : at+n], at + n, true
}

// Messages iterates over the messages of magic 0 and 1 in a byte slice, without unpacking compressed ones.
type Messages struct {
	rest []byte
	msg  Message
	pos  int
	next int
	err  error
}

// NewMessages returns an iterator over the messages in b. An incomplete message at the end of b ends the
// iteration without an error.
func NewMessages(b []byte) Messages { return Messages{rest: b} }

// Next advances to the next whole message.
func (it *Messages) Next() bool {
	if it.err != nil {
		return false
	}
	m, err := ParseMessage(it.rest)
	if errors.Is(err, ErrShort) {
		return false
	}
	if err != nil {
		it.err = fmt.Errorf("at byte %d: %w", it.next, err)
		return false
	}
	it.msg = m
	it.rest = it.rest[m.Size:]
	it.pos, it.next = it.next, it.next+m.Size
	return true
}

// Message is the current message.
func (it *Messages) Message() *Message { return &it.msg }

// Position is where in the slice the current message begins.
func (it *Messages) Position() int { return it.pos }

// Err returns the error that ended the iteration, if any: ErrMagic or ErrCorrupt.
func (it *Messages) Err() error { return it.err }

// Records returns the message as one record, or its inner messages with absolute offsets if it is compressed.
// All are held in memory, up to inflatedMaxBytes unless that is 0. d may be nil.
func (m *Message) Records(d *Decompressor, inflatedMaxBytes int64) ([]Record, error) {
	if m.Codec == None {
		return []Record{{Offset: m.Offset, Timestamp: m.Timestamp, Key: m.Key, Value: m.Value}}, nil
	}
	if m.Codec == Zstd || !m.Codec.Valid() {
		return nil, fmt.Errorf("%w: %v in a message of magic %d at offset %d", ErrCodec, m.Codec, m.Magic, m.Offset)
	}
	if m.Value == nil {
		return nil, fmt.Errorf("%w: compressed message without value at offset %d", ErrInvalid, m.Offset)
	}
	if d == nil {
		d = new(Decompressor)
	}
	if err := d.open(m.Codec, m.Magic, m.Value, inflatedMaxBytes); err != nil {
		return nil, fmt.Errorf("message at offset %d: %w", m.Offset, err)
	}
	defer d.close()
	records, err := m.unwrap(d)
	if err != nil {
		return nil, fmt.Errorf("message at offset %d: %w", m.Offset, err)
	}
	return records, m.rebase(records)
}

// unwrap reads the inner messages one by one.
func (m *Message) unwrap(d *Decompressor) ([]Record, error) {
	var records []Record
	for {
		b, err := d.message()
		if err == io.EOF {
			if len(records) == 0 {
				return nil, fmt.Errorf("%w: wraps no messages", ErrInvalid)
			}
			return records, nil
		}
		if err != nil {
			return nil, err
		}
		in, err := ParseMessage(b)
		if err != nil {
			return nil, fmt.Errorf("%w: inner message %d: %w", ErrInvalid, len(records), err)
		}
		if in.Codec != None {
			return nil, fmt.Errorf("%w: inner message %d is compressed", ErrInvalid, len(records))
		}
		if !in.valid {
			return nil, fmt.Errorf("%w: CRC of inner message %d", ErrCorrupt, len(records))
		}
		r := Record{Offset: in.Offset, Timestamp: in.Timestamp, Key: in.Key, Value: in.Value}
		if m.Type == LogAppendTime && in.Magic == 1 {
			r.Timestamp = m.Timestamp
		}
		records = append(records, r)
	}
}

// message reads the next inner message of a wrapper into a newly allocated slice. It returns io.EOF at the
// end.
func (d *Decompressor) message() ([]byte, error) {
	var head [LogOverhead]byte
	for i := range head {
		c, err := d.readByte()
		if err == io.EOF && i > 0 {
			err = d.failed(err)
		}
		if err != nil {
			return nil, err
		}
		head[i] = c
	}
	length := int32(binary.BigEndian.Uint32(head[lengthAt:]))
	if length < legacyOverheadV0 || length > math.MaxInt32-LogOverhead {
		return nil, fmt.Errorf("%w: inner message of length %d", ErrInvalid, length)
	}
	return d.gather(append(make([]byte, 0, LogOverhead), head[:]...), int(length))
}

// rebase makes the inner offsets of magic 1 absolute. Some producers leave the wrapper's offset at 0, and the
// inner offsets then stay unchanged.
func (m *Message) rebase(records []Record) error {
	if m.Magic != 1 || m.Offset == 0 {
		return nil
	}
	last := records[len(records)-1].Offset
	if last > m.Offset || last < 0 {
		return fmt.Errorf("%w: wrapper at offset %d around a last inner offset %d", ErrInvalid, m.Offset, last)
	}
	for i := range records {
		records[i].Offset += m.Offset - last
	}
	return nil
}
