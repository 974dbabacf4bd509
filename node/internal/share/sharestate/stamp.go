package sharestate

import (
	"cmp"
	"encoding/binary"
	"time"
)

const (
	// deletedFor is how long the stamp of a deletion is kept. Its sender gives up after seconds.
	deletedFor = time.Hour
	// metadataLagMax is how long this broker may take to see the metadata offset of a stamp.
	metadataLagMax = 30 * time.Second
)

// Stamp orders the initializations and deletions of a share-partition. Epochs cannot, because they begin
// again when a group is deleted and created again. The zero value is no stamp: Kafka sends none.
type Stamp struct {
	// MetadataOffset is one at which the sender was the group's coordinator. Its successors have higher ones.
	MetadataOffset int64
	// Sequence rises within the sender's process.
	Sequence int64
}

// Append encodes the stamp.
func (s Stamp) Append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(s.MetadataOffset)), uint64(s.Sequence))
}

const stampBytes = 16

// ParseStamp is the inverse of [Stamp.Append]. Anything else is no stamp.
func ParseStamp(b []byte) Stamp {
	if len(b) != stampBytes {
		return Stamp{}
	}
	return Stamp{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))}
}

// before is false unless both are stamps.
func (s Stamp) before(o Stamp) bool {
	return s != Stamp{} && o != Stamp{} && cmp.Or(cmp.Compare(s.MetadataOffset, o.MetadataOffset), cmp.Compare(s.Sequence, o.Sequence)) < 0
}

// stamped returns the state of a share-partition, or else what its deletion has left, or nil.
func (s *Shard) stamped(k Key) *entry { return cmp.Or(s.entries[k], s.deleted[k]) }

// age is for how long this shard has known an entry's stamp.
func (s *Shard) age(e *entry) time.Duration { return s.now.Mono.Sub(max(e.stampedAt, s.loadedAt)) }

// overtaken reports whether a later initialization or deletion has been stored. A stamp that stays ahead
// of the metadata is from a metadata log that was replaced, and would otherwise fence all requests.
func (s *Shard) overtaken(op *Op) bool {
	e := s.stamped(op.Key)
	if e == nil || !op.Stamp.before(e.Stamp) {
		return false
	}
	return e.Stamp.MetadataOffset <= s.cfg.MetadataOffset || s.age(e) < metadataLagMax
}

// stampAfter is the stamp that an initialization or a deletion leaves.
func (s *Shard) stampAfter(op *Op) Stamp {
	if e := s.stamped(op.Key); e != nil {
		return cmp.Or(op.Stamp, e.Stamp)
	}
	return op.Stamp
}
