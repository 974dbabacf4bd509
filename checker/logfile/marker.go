package logfile

import "encoding/binary"

// IsTransactional reports whether b is a transactional data batch or a transaction marker.
func (b *Batch) IsTransactional() bool { return b.Attributes&0x10 != 0 }

// Marker is the control record that ends a transaction.
//
//	key: version 2 | type 2 (0 abort, 1 commit)     value: version 2 | coordinator epoch 4
type Marker struct {
	Commit           bool
	CoordinatorEpoch int32
}

// Marker returns the batch's transaction marker, if it has one. Compaction may leave a control batch
// empty.
func (b *Batch) Marker() (m Marker, ok bool) {
	if !b.IsControl() {
		return m, false
	}
	records, err := b.Records()
	if err != nil || len(records) == 0 || len(records[0].Key) < 4 || len(records[0].Value) < 6 {
		return m, false
	}
	kind := binary.BigEndian.Uint16(records[0].Key[2:])
	return Marker{kind == 1, int32(binary.BigEndian.Uint32(records[0].Value[2:]))}, kind <= 1
}
