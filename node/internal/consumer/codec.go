package consumer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// value is a record value that states its schema once, for both directions.
type value interface{ walk(*codec) }

// codec reads fields from in or, if that is nil, appends them to out.
type codec struct {
	in  *kbin.Reader
	out []byte
}

func encode(v value) []byte {
	c := codec{out: kbin.AppendInt16(nil, 0)}
	v.walk(&c)
	return c.out
}

func decode(v value, b []byte) error {
	c := codec{in: &kbin.Reader{Src: b}}
	if version := c.in.Int16(); version != 0 {
		return fmt.Errorf("unknown value version %d", version)
	}
	v.walk(&c)
	return c.in.Complete()
}

func field[V any](c *codec, p *V, read func() V, write func([]byte, V) []byte) {
	if c.in != nil {
		*p = read()
	} else {
		c.out = write(c.out, *p)
	}
}

func (c *codec) int8(p *int8)     { field(c, p, c.in.Int8, kbin.AppendInt8) }
func (c *codec) int32(p *int32)   { field(c, p, c.in.Int32, kbin.AppendInt32) }
func (c *codec) int64(p *int64)   { field(c, p, c.in.Int64, kbin.AppendInt64) }
func (c *codec) uuid(p *[16]byte) { field(c, p, c.in.Uuid, kbin.AppendUuid) }
func (c *codec) string(p *string) { field(c, p, c.in.CompactString, kbin.AppendCompactString) }
func (c *codec) bytes(p *[]byte)  { field(c, p, c.in.CompactBytes, kbin.AppendCompactBytes) }
func (c *codec) nullable(p **string) {
	field(c, p, c.in.CompactNullableString, kbin.AppendCompactNullableString)
}

func array[E any](c *codec, p *[]E, element func(*E)) {
	if c.in == nil {
		c.out = kbin.AppendCompactArrayLen(c.out, len(*p))
	} else if n := c.in.CompactArrayLen(); n > 0 { // kbin bounds n by the input
		*p = make([]E, n)
	}
	for i := range *p {
		element(&(*p)[i])
	}
}

// end ends a structure without known tagged fields.
func (c *codec) end() { c.tag(false, func(*codec) {}) }

// tag ends a structure whose only known tagged field has the tag 0. It is written if set.
func (c *codec) tag(set bool, walk func(*codec)) {
	switch {
	case c.in != nil:
		for n := c.in.Uvarint(); n > 0 && c.in.Ok(); n-- {
			tag := c.in.Uvarint()
			inner := codec{in: &kbin.Reader{Src: c.in.Span(int(c.in.Uvarint()))}}
			if tag == 0 {
				walk(&inner)
			}
			if !inner.in.Ok() {
				*c.in = *inner.in
			}
		}
	case set:
		var inner codec
		walk(&inner)
		c.out = append(kbin.AppendUvarint(append(c.out, 1, 0), uint32(len(inner.out))), inner.out...)
	default:
		c.out = append(c.out, 0)
	}
}
