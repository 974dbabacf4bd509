package tagged

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnEmptyFieldDiffersFromAnAbsentOne(t *testing.T) {
	var tags kmsg.Tags
	StoreUsed.Set(&tags, []byte{1})
	if value, ok := LogReports.Get(&tags); ok || value != nil || StreamsUsed.In(&tags) {
		t.Errorf("found a field that was not set: %v, %v", value, ok)
	}
	LogReports.Set(&tags, nil)
	tags.Set(uint32(StreamsUsed), []byte("a later release's value"))
	if _, ok := LogReports.Get(&tags); !ok || !StreamsUsed.In(&tags) || string(StoreUsed.Value(&tags)) != "\x01" {
		t.Errorf("a field is missing from %v", tags)
	}
}

// A follower reads ChecksStart for every partition of a Fetch response.
func TestReadingAllocatesNoMoreThanKmsg(t *testing.T) {
	var tags kmsg.Tags
	for range 2 {
		want := testing.AllocsPerRun(10, func() { tags.Each(func(uint32, []byte) {}) })
		if got := testing.AllocsPerRun(10, func() { ChecksStart.In(&tags) }); got > want {
			t.Errorf("%v allocations with %d fields, want %v", got, tags.Len(), want)
		}
		ChecksStart.Set(&tags)
	}
}
