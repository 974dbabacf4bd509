package schemas

import (
	"errors"
	"fmt"
)

// The limits of one decoded key or value.
const (
	valuesMax    = 250_000
	depthMax     = 100
	nameMaxBytes = 16 << 20
)

var errTruncated = errors.New("the data is cut short or has another schema")

// budget counts what a record will expand to, before a library decodes it. The libraries allocate for the
// lengths that the data claims, and a byte of data can stand for a large object with long field names.
type budget struct{ values, nameBytes int }

// spend counts one value. nameBytes is the text that the schema adds to it.
func (b *budget) spend(depth, nameBytes int) error {
	b.values++
	b.nameBytes += nameBytes
	switch {
	case depth > depthMax:
		return fmt.Errorf("the data is nested more than %d levels deep", depthMax)
	case b.values > valuesMax:
		return fmt.Errorf("the data has more than %d values", valuesMax)
	case b.nameBytes > nameMaxBytes:
		return fmt.Errorf("the data has more than %d MiB of field names", nameMaxBytes>>20)
	}
	return nil
}
