// Package monitor serves a node's metrics, health checks and profiles over HTTP.
// Requests, syncs and events are counted as they happen. Everything else is read at each scrape.
package monitor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"seedlog/disk/osfs"
	"seedlog/node"
)

const prefix = "seedlog_"

var latencyBuckets = [...]float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 30}

// Metrics holds the measurements of one node.
type Metrics struct {
	// AlsoReady, unless nil, is one more condition of /readyz. Set it before Serve.
	AlsoReady func() error

	registry *prometheus.Registry
	syncs    prometheus.Observer
}

// Instrument changes h so that its requests, events and file syncs are recorded in the returned metrics. It
// replaces h.Disk with the real file system.
func Instrument(h *node.Host) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	requests := newRequestMetrics(h.RT)
	m.registry.MustRegister(requests)
	m.syncs = m.histogram("sync_duration_seconds", "Time to sync a file to disk.").WithLabelValues()
	h.Disk = osfs.New(osfs.Options{Syncs: m})
	h.Meter = requests.meter
	h.Events = newEventCounter(m, h.Events)
	return m
}

func (m *Metrics) histogram(name, help string, labels ...string) *prometheus.HistogramVec {
	return promauto.With(m.registry).NewHistogramVec(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: latencyBuckets[:]}, labels)
}

func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	return promauto.With(m.registry).NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
}

// SyncDone implements osfs.SyncMeter.
func (m *Metrics) SyncDone(took time.Duration) { m.syncs.Observe(took.Seconds()) }
