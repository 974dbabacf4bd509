package monitor

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"seedlog/node/metrics"
)

// labelMaxBytes is the length above which a label value is shortened. Every topic name fits, but a group ID
// can be 32 KiB long.
const labelMaxBytes = 256

// labelValue returns text as a valid Prometheus label value of bounded length. If it has to alter the text, it
// appends a hash, so that different texts stay different.
func labelValue(text string) string {
	if len(text) <= labelMaxBytes && utf8.ValidString(text) {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s#%x", strings.ToValidUTF8(text[:min(len(text), labelMaxBytes)], "?"), sum[:8])
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prefix+name, help, labels, nil)
}

// scrape receives the samples of one scrape.
type scrape chan<- prometheus.Metric

func (s scrape) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s scrape) counter(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, labels...)
}

// single reports a gauge without labels.
func (s scrape) single(name, help string, value float64) { s.gauge(describe(name, help), value) }

// count reports a counter without labels.
func (s scrape) count(name, help string, n int64) { s.counter(describe(name, help), float64(n)) }

func (s scrape) histogram(d *prometheus.Desc, h *metrics.Histogram) {
	var sum metrics.Distribution
	sum.Add(h)
	s.distribution(d, &sum)
}

func (s scrape) distribution(d *prometheus.Desc, sum *metrics.Distribution, labels ...string) {
	buckets := map[float64]uint64{}
	for i, n := range sum.AtMost {
		buckets[metrics.Bound(i).Seconds()] = n
	}
	s <- prometheus.MustNewConstHistogram(d, sum.Count, sum.Seconds, buckets, labels...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
