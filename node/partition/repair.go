package partition

import "encoding/binary"

// Seedlog's additions to the protocol for self-repair. Other brokers and clients ignore or refuse them.
const (
	// RepairEpoch is a special value for the current leader epoch in a replica's Fetch. It asks the receiver,
	// leader or not, for verified batches, and the fetch does not count as replication progress. A broker that
	// does not know the value answers UNKNOWN_LEADER_EPOCH.
	RepairEpoch = 0x7fff5eed
	// DamageTag is a tagged field of a partition in DescribeLogDirs. It lists damaged offsets.
	DamageTag = 10000
	// FullTag is an empty tagged field in DescribeLogDirs. It marks a directory that is too full to accept produce
	// requests.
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
