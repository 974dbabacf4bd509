package schema

import (
	"errors"
	"fmt"
)

// The limits of one schema with its references. Each is checked before a library parses the text.
const (
	// SourceMaxBytes limits the text of all sources together.
	SourceMaxBytes = 4 << 20
	// ReferencesMax limits the direct and indirect references.
	ReferencesMax = 200
	// NestingMax limits the brackets that are open at any point of a text.
	NestingMax = 256
	// NameMaxBytes limits the full name of a type or a field.
	NameMaxBytes = 1024
	// TypesMax limits the named types, and FieldsMax their fields and symbols together.
	TypesMax  = 10_000
	FieldsMax = 100_000
)

// The limits of one key or value.
const (
	DataMaxBytes  = 8 << 20
	valuesMax     = 250_000
	depthMax      = 100
	namesMaxBytes = 16 << 20
)

// ErrTruncated is the error for data that ends within a value.
var ErrTruncated = errors.New("the data is cut short or has another schema")

// Budget counts what a record will expand to, before a library decodes it. The libraries allocate for the
// lengths that the data claims, and a byte of data can stand for a large object with long field names.
type Budget struct{ values, nameBytes int }

// Spend counts one value. nameBytes is the text that the schema adds to it.
func (b *Budget) Spend(depth, nameBytes int) error {
	b.values++
	b.nameBytes += nameBytes
	switch {
	case depth > depthMax:
		return fmt.Errorf("the data is nested more than %d levels deep", depthMax)
	case b.values > valuesMax:
		return fmt.Errorf("the data has more than %d values", valuesMax)
	case b.nameBytes > namesMaxBytes:
		return fmt.Errorf("the data has more than %d MiB of field names", namesMaxBytes>>20)
	}
	return nil
}
