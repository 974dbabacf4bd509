package wire

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"
)

// TextMax is the maximum length of a protocol string, in bytes. A compact string could be longer, but would
// not fit the two-byte length in records and in older response versions.
const TextMax = 1<<15 - 1

// TopicNameMax is the maximum length of a valid topic name. Decoding does not enforce it.
const TopicNameMax = 249

// ErrLongText means that a request has a string longer than TextMax.
var ErrLongText = errors.New("a string is longer than 32767 bytes")

// reader reads the fields of a request in the flexible or the classic encoding. Reading past the end yields
// zeros, and reader.err then returns an error.
type reader struct {
	kbin.Reader
	flexible bool
	bad      bool
	long     bool // a string was longer than TextMax
}

// length reads the length prefix of a bytes or array field. It returns -1 if the field is null.
func (r *reader) length() int {
	if r.flexible {
		return int(r.Uvarint()) - 1
	}
	return int(r.Int32())
}

// textLength reads the length of a string; -1 is null.
func (r *reader) textLength() int {
	if !r.flexible {
		return int(r.Int16())
	}
	n := int(r.Uvarint()) - 1
	if n > TextMax {
		r.bad = true
		r.long = true
		r.Src = nil
		return 0
	}
	return n
}

// text reads a string without copying it.
func (r *reader) text() []byte { return r.Span(r.textLength()) }

// nullableText reads a string that may be null.
func (r *reader) nullableText() (b []byte, ok bool) {
	n := r.textLength()
	if n < 0 {
		return nil, false
	}
	return r.Span(n), true
}

// nullableBytes reads bytes that may be null, without copying them.
func (r *reader) nullableBytes() []byte {
	n := r.length()
	if n < 0 {
		return nil
	}
	return r.Span(n)
}

// array reads the length of an array whose elements take at least elementSize bytes each. A null array has
// length 0.
func (r *reader) array(elementSize int) int {
	n := r.length()
	if n > len(r.Src)/elementSize {
		r.bad = true
		r.Src = nil
		return 0
	}
	return max(n, 0)
}

// tags reads the tagged fields, and passes each tag and a reader of its value to the callback.
func (r *reader) tags(field func(tag uint32, v *reader)) {
	if !r.flexible {
		return
	}
	n := int(r.Uvarint()) // unlike an array length, this count is not offset by one
	if n > len(r.Src)/2 {
		r.bad = true
		r.Src = nil
	}
	for ; n > 0 && r.err() == nil; n-- {
		tag := r.Uvarint()
		v := reader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}, flexible: true}
		if field != nil {
			field(tag, &v)
			if v.err() != nil {
				r.bad = true
			}
		}
	}
}

func (r *reader) err() error {
	if r.long {
		return ErrLongText
	}
	if r.bad {
		return kbin.ErrNotEnoughData
	}
	return r.Complete()
}
