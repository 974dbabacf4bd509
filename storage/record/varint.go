package record

import "math"

// Kafka's records use zigzag varints of up to 5 bytes for 32 bits, and up to 10 for 64. As in Kafka, a padded
// encoding is accepted. One that is too long or overflows is rejected.

// varint decodes a 32-bit zigzag varint, and returns its value and its size in bytes. The size is 0 if b does
// not begin with a valid varint.
func varint(b []byte) (v int32, n int) {
	if len(b) > 0 && b[0] < 0x80 {
		return int32(b[0]>>1) ^ -int32(b[0]&1), 1
	}
	if len(b) > 1 && b[1] < 0x80 { // a fast path for two bytes, which are enough for most lengths and offset deltas
		return unzigzag32(uint32(b[0]&0x7f) | uint32(b[1])<<7), 2
	}
	return varintLong(b)
}

func varintLong(b []byte) (int32, int) {
	var u uint64
	for i := 0; i < len(b) && i < 5; i++ {
		u |= uint64(b[i]&0x7f) << (7 * i)
		if b[i] < 0x80 {
			if u > math.MaxUint32 {
				return 0, 0
			}
			return unzigzag32(uint32(u)), i + 1
		}
	}
	return 0, 0
}

// varlong decodes a 64-bit zigzag varint, and returns its value and its size in bytes. The size is 0 if b does
// not begin with a valid varint.
func varlong(b []byte) (v int64, n int) {
	if len(b) > 0 && b[0] < 0x80 {
		return int64(b[0]>>1) ^ -int64(b[0]&1), 1
	}
	return varlongLong(b)
}

func varlongLong(b []byte) (int64, int) {
	var u uint64
	for i := 0; i < len(b) && i < 10; i++ {
		if i == 9 && b[i] > 1 {
			return 0, 0
		}
		u |= uint64(b[i]&0x7f) << (7 * i)
		if b[i] < 0x80 {
			return unzigzag64(u), i + 1
		}
	}
	return 0, 0
}

func unzigzag32(u uint32) int32 { return int32(u>>1) ^ -int32(u&1) }
func unzigzag64(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

func appendVarint(dst []byte, v int32) []byte {
	return appendUvarint(dst, uint64(uint32(v<<1)^uint32(v>>31)))
}

func appendVarlong(dst []byte, v int64) []byte {
	return appendUvarint(dst, uint64(v<<1)^uint64(v>>63))
}

func appendUvarint(dst []byte, u uint64) []byte {
	for u >= 0x80 {
		dst = append(dst, byte(u)|0x80)
		u >>= 7
	}
	return append(dst, byte(u))
}

// varintSize is how many bytes appendVarint writes.
func varintSize(v int32) int { return len(appendVarint(make([]byte, 0, 5), v)) }

// varlongSize is how many bytes appendVarlong writes.
func varlongSize(v int64) int { return len(appendVarlong(make([]byte, 0, 10), v)) }
