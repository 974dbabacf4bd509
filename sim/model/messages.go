package model

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

// AppendMessages appends records in format 0 or 1, as Kafka stored them before 0.11. If wrapped is set, they share one
// compressed message with the offset of the last. The inner offsets of format 1 are then relative (KIP-31).
func AppendMessages(to []byte, magic int8, wrapped bool, records ...record.Record) []byte {
	var inner []byte
	for _, r := range records {
		if wrapped && magic == 1 {
			r.Offset -= records[0].Offset
		}
		inner = appendMessage(inner, magic, record.None, r)
	}
	if !wrapped {
		return append(to, inner...)
	}
	last := records[len(records)-1]
	return appendMessage(to, magic, record.Snappy, record.Record{Offset: last.Offset, Timestamp: last.Timestamp, Value: snappy.Encode(nil, inner)})
}

func appendMessage(to []byte, magic int8, codec record.Codec, r record.Record) []byte {
	b := (&kmsg.MessageV0{Offset: r.Offset, Attributes: int8(codec), Key: r.Key, Value: r.Value}).AppendTo(nil)
	if magic == 1 {
		b = (&kmsg.MessageV1{Offset: r.Offset, Magic: 1, Attributes: int8(codec), Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	return append(to, b...)
}
