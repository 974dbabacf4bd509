package store

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// keyed builds a batch of one record. A nil value is a tombstone.
func keyed(offset int64, key string, value []byte) []byte {
	body := (&kmsg.Record{Key: []byte(key), Value: value}).AppendTo(nil)[1:]
	b := append(binary.AppendVarint(batch(offset, 1, 0, -1, -1)[:headerBytes], int64(len(body))), body...)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	return b
}

func TestReplicasAreComparedAsReadersSeeThem(t *testing.T) {
	value := []byte("v")
	log := [][]byte{keyed(0, "deleted", value), keyed(1, "kept", value), keyed(2, "deleted", nil), keyed(3, "kept", value), keyed(4, "last", value)}
	archive := NewArchive()
	for offset, raw := range log[:4] {
		batches, _, _ := logfile.Scan(raw)
		archive.add(&batches[0], nil)
		archive.removed[int64(offset)] = true
	}
	replica := func(offsets ...int) Replica {
		var data []byte
		for _, offset := range offsets {
			data = append(data, log[offset]...)
		}
		p, _ := Parse("t-0", []File{{logName(0, "log"), data}})
		return Replica{Log: p.Restored(archive)}
	}
	for name, c := range map[string]struct {
		has    []int
		start  int64
		losses checker.Losses
		ok     bool
	}{
		"not compacted":             {has: []int{0, 1, 2, 3, 4}, ok: true},
		"tombstone not yet expired": {has: []int{2, 3, 4}, ok: true},
		"deleted key is back":       {has: []int{0, 3, 4}},
		"old value":                 {has: []int{1, 4}},
		"below the log start":       {has: []int{0, 3, 4}, start: 1, ok: true},
		"loss above the value":      {has: []int{0, 3, 4}, losses: checker.Losses{{Offset: 1}}, ok: true},
		"value back after a loss":   {has: []int{1, 4}, losses: checker.Losses{{Offset: 1, Epoch: 9}}, ok: true},
		"loss below the value":      {has: []int{1, 4}, losses: checker.Losses{{Offset: 1}}},
	} {
		other := replica(c.has...)
		other.Start = c.start
		if v := CompareViews([]Replica{replica(3, 4), other}, c.losses); v.OK() != c.ok {
			t.Errorf("%s: violations %v", name, v.Violations)
		}
	}
}
