package record

import (
	"errors"
	"fmt"
)

// The errors of this package, for use with errors.Is. Each comment names the matching error code of a Produce
// response.
var (
	// ErrShort means that the data ends inside a header or batch. A reader of a file may just need to read more.
	// For a client's batch it is INVALID_RECORD.
	ErrShort = errors.New("record: short data")
	// ErrMagic means that the data is not a batch of magic 2 (INVALID_RECORD). [Peek] tells which magic it has.
	ErrMagic = errors.New("record: magic is not 2")
	// ErrCorrupt means a CRC mismatch or an impossible length (CORRUPT_MESSAGE).
	ErrCorrupt = errors.New("record: corrupt batch")
	// ErrInvalid means that the batch arrived intact but is not valid (INVALID_RECORD).
	ErrInvalid = errors.New("record: invalid record")
	// ErrInvalidTimestamp means that a timestamp is outside the topic's limits (INVALID_TIMESTAMP).
	ErrInvalidTimestamp = errors.New("record: invalid timestamp")
	// ErrTooLarge means that the batch exceeds max.message.bytes, or that its decompressed size exceeds the
	// caller's limit (MESSAGE_TOO_LARGE).
	ErrTooLarge = errors.New("record: batch too large")
	// ErrCodec means an unknown codec, or zstd in a Produce request below version 7
	// (UNSUPPORTED_COMPRESSION_TYPE).
	ErrCodec = errors.New("record: unsupported compression type")
)

// maxRecordErrors bounds how many records of one batch a [ValidationError] names.
const maxRecordErrors = 128

// RecordError describes what is wrong with one record of a refused batch. Index counts from the first record of the
// batch, as record_errors of a Produce response does.
type RecordError struct {
	Index   int32
	Message string
}

// ValidationError lists up to 128 invalid records of a rejected batch. Kind is ErrInvalidTimestamp if any
// record has a bad timestamp, and otherwise ErrInvalid.
type ValidationError struct {
	Kind    error
	Records []RecordError
	Total   int // number of invalid records, including unlisted ones
}

func (e *ValidationError) Error() string {
	first := e.Records[0]
	return fmt.Sprintf("%v: %d of the batch's records refused, the first at index %d: %s",
		e.Kind, e.Total, first.Index, first.Message)
}

// Unwrap returns the kind, so that errors.Is finds it.
func (e *ValidationError) Unwrap() error { return e.Kind }
