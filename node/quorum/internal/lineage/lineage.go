// Package lineage describes which metadata a node knows to be committed, so that two nodes can tell whether their
// metadata logs have diverged. Comparing epochs and offsets is not enough: voters that restart with empty disks or
// from old backups reuse the same epochs and offsets for different records.
//
// A [History] has the same big-endian encoding in files and in requests:
//
//	version 0 int8 | generation int32 | (epoch int32 | from int64 | to int64 | stamp uint32)... | CRC-32 uint32
package lineage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

// MaxSpans is the maximum number of spans in a History. A longer history is reduced to its first span and the
// newest ones.
const MaxSpans = 1024

const headerBytes, spanBytes, crcBytes = 5, 24, 4

// MaxBytes is the size of the largest encoded History.
const MaxBytes = headerBytes + MaxSpans*spanBytes + crcBytes

// ErrDamaged means that bytes are not an encoded History.
var ErrDamaged = errors.New("damaged metadata history")

// Span is a range of offsets [From, To) that was committed in one leader epoch. It need not cover the whole
// epoch.
type Span struct {
	Epoch    int32
	From, To int64
	// Stamp tells apart unrelated epochs with the same number. It is the CRC of the epoch's first batch, which
	// includes the leader's ID and a timestamp, or 0 if that batch is unknown. If Stamp is not 0, From is the
	// epoch's first offset.
	Stamp uint32
}

// contradicts reports whether it is impossible for one log to contain both s and o.
func (s Span) contradicts(o Span) bool {
	switch {
	case s.Epoch < o.Epoch:
		return s.To > o.From
	case s.Epoch > o.Epoch:
		return o.To > s.From
	}
	beginsBeforeStamp := func(a, b Span) bool { return b.Stamp != 0 && a.From < b.From }
	stampsDiffer := s.Stamp != 0 && o.Stamp != 0 && s.Stamp != o.Stamp
	return beginsBeforeStamp(o, s) || beginsBeforeStamp(s, o) || stampsDiffer
}

// History holds the known spans of a committed log. It is immutable. The zero value is an empty history.
type History struct {
	// Generation counts the recoveries of the quorum. Each recovery discards the earlier history.
	Generation int32
	// Spans are sorted by epoch. There may be gaps between them.
	Spans []Span
}

// Last returns the newest span, or the zero Span.
func (h History) Last() Span {
	if len(h.Spans) == 0 {
		return Span{}
	}
	return h.Spans[len(h.Spans)-1]
}

// Summary returns h with only its first and last span. Two nodes need to exchange no more than that. If their
// histories contradict each other, the node with the longer history finds the contradiction by comparing its
// full history with the summary that it receives.
func (h History) Summary() History {
	if len(h.Spans) > 2 {
		h.Spans = []Span{h.Spans[0], h.Last()}
	}
	return h
}

// Below returns the part of the history below an offset.
func (h History) Below(end int64) History {
	out := History{Generation: h.Generation}
	for _, s := range h.Spans {
		s.To = min(s.To, end)
		if s.From < s.To {
			out.Spans = append(out.Spans, s)
		}
	}
	return out
}

// Contradicts reports whether h and o have the same generation but cannot describe the same log.
func (h History) Contradicts(o History) bool {
	return h.Generation == o.Generation && slices.ContainsFunc(o.Spans, func(s Span) bool {
		i, _ := find(h.Spans, s.Epoch)
		return slices.ContainsFunc(h.Spans[max(i-1, 0):min(i+2, len(h.Spans))], s.contradicts)
	})
}

func find(spans []Span, epoch int32) (int, bool) {
	return slices.BinarySearchFunc(spans, epoch, func(s Span, epoch int32) int { return int(s.Epoch) - int(epoch) })
}

// Merge returns the union of two histories, or the later one if their generations differ. If they contradict
// each other, it returns h and false.
func (h History) Merge(o History) (History, bool) {
	switch {
	case h.Generation < o.Generation:
		return o, true
	case h.Generation > o.Generation:
		return h, true
	case h.Contradicts(o):
		return h, false
	}
	spans := slices.Clone(h.Spans)
	for _, s := range o.Spans {
		if i, found := find(spans, s.Epoch); found {
			spans[i] = Span{s.Epoch, min(s.From, spans[i].From), max(s.To, spans[i].To), max(s.Stamp, spans[i].Stamp)}
		} else {
			spans = slices.Insert(spans, i, s)
		}
	}
	if excess := len(spans) - MaxSpans; excess > 0 {
		spans = slices.Delete(spans, 1, 1+excess)
	}
	return History{h.Generation, spans}, true
}

// Encode returns the history's bytes.
func (h History) Encode() []byte {
	b := make([]byte, 1, headerBytes+len(h.Spans)*spanBytes+crcBytes)
	b = binary.BigEndian.AppendUint32(b, uint32(h.Generation))
	for _, s := range h.Spans {
		b = binary.BigEndian.AppendUint32(b, uint32(s.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(s.From))
		b = binary.BigEndian.AppendUint64(b, uint64(s.To))
		b = binary.BigEndian.AppendUint32(b, s.Stamp)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// Decode is the inverse of Encode. It returns ErrDamaged if b is not a valid encoding.
func Decode(b []byte) (History, error) {
	be := binary.BigEndian
	end := len(b) - crcBytes
	if end < headerBytes || len(b) > MaxBytes || (end-headerBytes)%spanBytes != 0 || b[0] != 0 || crc32.ChecksumIEEE(b[:end]) != be.Uint32(b[end:]) {
		return History{}, ErrDamaged
	}
	h := History{Generation: int32(be.Uint32(b[1:]))}
	last := Span{Epoch: -1}
	for b := range slices.Chunk(b[headerBytes:end], spanBytes) {
		s := Span{int32(be.Uint32(b)), int64(be.Uint64(b[4:])), int64(be.Uint64(b[12:])), be.Uint32(b[20:])}
		if s.Epoch <= last.Epoch || s.From < last.To || s.To <= s.From {
			return History{}, ErrDamaged
		}
		h.Spans = append(h.Spans, s)
		last = s
	}
	return h, nil
}
