package config

import "testing"

func TestAMemoryLimitLowersDefaultsButNotExplicitSettings(t *testing.T) {
	full, _, err := Parse(map[string]string{"log.cleaner.dedupe.buffer.size": "134217728", "mirror.source.a.bootstrap.servers": "a:1"})
	if err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int64]int64{1: 8 << 20, 512 << 20: 32 << 20, 3 << 30: 128 << 20, 64 << 30: 128 << 20} {
		c, err := full.WithMemoryLimit(limit)
		if err != nil {
			t.Fatal(err)
		}
		c = c.WithDynamic(nil, map[string]string{"group.coordinator.memory.max.bytes": "1073741824"})
		if c.QueuedMaxRequestBytes != want || c.CleanerMapBytes != 128<<20 || c.GroupMemoryMaxBytes != 1<<30 {
			t.Errorf("limit %d: requests %d, cleaner %d, groups %d", limit, c.QueuedMaxRequestBytes, c.CleanerMapBytes, c.GroupMemoryMaxBytes)
		}
	}
	small, _ := full.WithMemoryLimit(512 << 20)
	if got := small.MirrorSources()[0].FetchMaxBytes; got != 4<<20 || small.FetchMaxBytes != full.FetchMaxBytes {
		t.Errorf("a mirror fetches %d bytes, and a consumer %d", got, small.FetchMaxBytes)
	}
	for _, e := range small.DescribeBroker() {
		if e.Name == "queued.max.request.bytes" && (e.Value != "33554432" || e.Source != SourceDefault) {
			t.Errorf("described as %+v", e)
		}
	}
	if CheckBroker("memory.limit.bytes", "512") == nil {
		t.Error("a limit of 512 bytes is accepted")
	}
}

func TestTheProducerLimitIsDescribedUnderAMemoryLimit(t *testing.T) {
	for limit, want := range map[string]string{"-1": "", "0": "", "536870912": "524288", "17179869184": "16777216"} {
		c, _, err := Parse(map[string]string{"memory.limit.bytes": limit})
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, e := range c.DescribeBroker() {
			if e.Name == "producer.state.max.entries" && e.Source == SourceDefault {
				got = e.Value
			}
		}
		if got != want {
			t.Errorf("with a limit of %s, the default is described as %q, want %q", limit, got, want)
		}
	}
}
