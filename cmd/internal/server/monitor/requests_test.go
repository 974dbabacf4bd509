package monitor

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"seedlog/clock/live"
)

func TestAScrapeAddsUpTheShards(t *testing.T) {
	m := newRequestMetrics(live.New(live.Options{}))
	for range 100 {
		for _, took := range []time.Duration{250 * time.Millisecond, 500 * time.Millisecond, time.Minute} {
			m.meter("PLAINTEXT").RequestDone(0, took, 1000, 50)
		}
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(m)
	families, err := registry.Gather() // Gather sorts the metric families by name, which the indexes below rely on
	if err != nil || len(families) != 3 {
		t.Fatalf("%d families: %v", len(families), err)
	}
	received, sent := families[0].Metric[0].Counter.GetValue(), families[2].Metric[0].Counter.GetValue()
	h := families[1].Metric[0].Histogram
	if received != 300_000 || sent != 15_000 || h.GetSampleCount() != 300 || h.GetSampleSum() != 6075 {
		t.Errorf("%v bytes received, %v sent, and the histogram %v", received, sent, h)
	}
	want := map[float64]uint64{.25: 100, .5: 200, 1: 200, 2.5: 200, 10: 200, 30: 200}
	for _, b := range h.Bucket {
		if b.GetCumulativeCount() != want[b.GetUpperBound()] {
			t.Errorf("%d requests took up to %v s, want %d", b.GetCumulativeCount(), b.GetUpperBound(), want[b.GetUpperBound()])
		}
	}
}
