// Package wire reads and writes Kafka messages where kmsg would cost too much.
//
// [ProduceRequest] and [FetchRequest] decode without copying and reuse their slices. [FetchResponse] leaves
// batches in their files. For other APIs, a [Layout] or a Measure function inspects a body, so that memory
// can be reserved before kmsg decodes it.
//
// Every length is checked against the remaining bytes before it is used. Decoded byte slices point into the
// request frame, and are valid only as long as the frame is. The package has no locks and never waits.
package wire
