package record

import "encoding/binary"

// SetProducerID replaces the producer ID of a batch and recomputes its CRC. Check the old CRC first, because the
// new one would hide damage.
func SetProducerID(batch []byte, id int64) {
	binary.BigEndian.PutUint64(batch[producerIDAt:], uint64(id))
	sealCRC(batch)
}
