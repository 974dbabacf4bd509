package conn

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrTags means that the tagged fields of a header are malformed or too many.
var ErrTags = errors.New("malformed tagged fields")

// tagsMax is how many tagged fields a header may have. The protocol defines no header tags so far.
const tagsMax = 64

// SkipTags skips the tagged fields of a request or response header, and returns the remaining bytes.
func SkipTags(b []byte) ([]byte, error) {
	count, b, err := uvarint(b)
	if err != nil {
		return nil, err
	}
	if count > tagsMax {
		return nil, fmt.Errorf("%w: %d tagged fields", ErrTags, count)
	}
	for range count {
		var size uint64
		if _, b, err = uvarint(b); err != nil {
			return nil, err
		}
		if size, b, err = uvarint(b); err != nil {
			return nil, err
		}
		if size > uint64(len(b)) {
			return nil, fmt.Errorf("%w: tagged field of %d bytes, %d left", ErrTags, size, len(b))
		}
		b = b[size:]
	}
	return b, nil
}

func uvarint(b []byte) (uint64, []byte, error) {
	v, n := binary.Uvarint(b)
	if n <= 0 || n > 5 {
		return 0, nil, fmt.Errorf("%w: bad number", ErrTags)
	}
	return v, b[n:], nil
}
