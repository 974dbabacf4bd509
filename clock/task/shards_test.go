package task_test

import (
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
)

type sixteenCores struct{ task.Runtime }

func (sixteenCores) Cores() int { return 16 }

func TestShardsSpreadKeysOfAnyStride(t *testing.T) {
	for _, stride := range []uint32{1, 2, 3, 32} {
		var counts task.Shards[int]
		counts.Init(sixteenCores{live.New(live.Options{})}, nil)
		for i := range uint32(3200) {
			*counts.Of(i * stride)++
		}
		for n := range counts.All() {
			if *n < 80 || *n > 120 {
				t.Errorf("stride %d: a shard has %d of 3,200 keys, want about a 32nd", stride, *n)
			}
		}
	}
}

func TestMapKeepsKeysAcrossShards(t *testing.T) {
	var m task.Map[uint32, uint32]
	m.Init(live.New(live.Options{}), "test", func(k uint32) uint32 { return k })
	for k := range uint32(100) {
		m.Set(k, k+1)
	}
	m.Delete(7)
	m.Delete(1000)
	if m.Len() != 99 || m.Get(7) != 0 || m.Get(8) != 9 {
		t.Errorf("%d keys; 7 has %d and 8 has %d", m.Len(), m.Get(7), m.Get(8))
	}
}
