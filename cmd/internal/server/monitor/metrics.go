// Package monitor serves a node's metrics, health checks and profiles over HTTP.
// Requests, syncs and events are counted as they happen. Everything else is read at each scrape.
package monitor

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"seedlog/disk/osfs"
	"seedlog/node"
	"seedlog/node/metrics"
)

const prefix = "seedlog_"

var syncDuration = describe("sync_duration_seconds", "Time to sync a file to disk.")

// Metrics holds the measurements of one node.
type Metrics struct {
	// AlsoReady, unless nil, is one more condition of /readyz. Set it before Serve.
	AlsoReady func() error

	registry *prometheus.Registry
	syncs    metrics.Histogram
}

// Instrument changes h so that its requests, events and file syncs are recorded in the returned metrics. It
// replaces h.Disk with the real file system.
func Instrument(h *node.Host) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	requests := newRequestMetrics(h.RT)
	m.registry.MustRegister(requests)
	m.registry.MustRegister(prometheus.CollectorFunc(m.collectDisk))
	h.Disk = osfs.New(osfs.Options{Syncs: m})
	h.Meter = requests.meter
	h.Events = newEventCounter(m, h.Events)
	return m
}

func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	return promauto.With(m.registry).NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
}

func (m *Metrics) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	return promauto.With(m.registry).NewGaugeVec(prometheus.GaugeOpts{Name: prefix + name, Help: help}, labels)
}

// SyncDone implements osfs.SyncMeter.
func (m *Metrics) SyncDone(took time.Duration) { m.syncs.Observe(took) }

func (m *Metrics) collectDisk(out chan<- prometheus.Metric) {
	s := scrape(out)
	s.histogram(syncDuration, &m.syncs)

	text, _ := os.ReadFile("/proc/self/io") // other systems lack the file, and so these metrics
	_, counters, _ := strings.Cut(string(text), "read_bytes:")
	var read, written int64
	if _, err := fmt.Sscanf(counters, "%d\nwrite_bytes: %d", &read, &written); err == nil {
		s.count("disk_read_bytes_total", "Bytes that the process read from disks, on Linux.", read)
		s.count("disk_written_bytes_total", "Bytes that the process wrote to disks, on Linux.", written)
	}
}
