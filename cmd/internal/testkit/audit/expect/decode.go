package expect

import "seedlog/storage/record"

// Decoder returns the key or the value of a record as JSON, with the help of a schema registry. It returns nil if that
// part names no schema, or cannot be decoded.
type Decoder func(topic string, r *record.Record, isKey bool) []byte

// Apply returns a record with its key and its value as JSON, as far as they have a schema. d may be nil.
func (d Decoder) Apply(topic string, r *record.Record) *record.Record {
	if d == nil {
		return r
	}
	decoded := *r
	if key := d(topic, r, true); key != nil {
		decoded.Key = key
	}
	if value := d(topic, r, false); value != nil {
		decoded.Value = value
	}
	return &decoded
}
