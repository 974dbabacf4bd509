package partition

import "encoding/binary"

// Seedlog's additions to the protocol for self-repair. Other brokers and clients ignore or refuse them.
const (
	// RepairEpoch, as the current leader epoch in a replica's Fetch, asks any replica for verified
	// batches without counting as replication. A broker that does not know it answers
	// UNKNOWN_LEADER_EPOCH.
	RepairEpoch = 0x7fff5eed
	// DamageTag is a tagged field of a partition in DescribeLogDirs. It lists damaged offsets.
	DamageTag = 10000
	// FullTag is an empty tagged field of a directory in DescribeLogDirs that refuses producers.
	FullTag = 10000
)

// AppendDamage appends the offsets [from, to) to the value of a DamageTag.
func AppendDamage(value []byte, from, to int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(value, uint64(from)), uint64(to))
}

// EachDamage visits the ranges in the value of a DamageTag.
func EachDamage(value []byte, visit func(from, to int64)) {
	for ; len(value) >= 16; value = value[16:] {
		visit(int64(binary.BigEndian.Uint64(value)), int64(binary.BigEndian.Uint64(value[8:])))
	}
}
