// Package monitor serves a node's metrics, health checks and profiles over HTTP.
// Requests, syncs and events are counted as they happen. Everything else is read at each scrape.
package monitor

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/disk/osfs"
	"seedlog/node"
	"seedlog/node/conn"
)

const prefix = "seedlog_"

var latencyBuckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 30}

// Metrics holds the measurements of one node.
type Metrics struct {
	registry                    *prometheus.Registry
	latency                     *prometheus.HistogramVec
	requestBytes, responseBytes *prometheus.CounterVec
	syncs                       prometheus.Observer
}

// Instrument makes a host on the real disk report to the returned metrics.
func Instrument(h *node.Host) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.latency = m.histogram("request_duration_seconds", "Time from a complete request to its written response.", "listener", "api")
	m.requestBytes = m.counter("request_bytes_total", "Size of requests.", "listener", "api")
	m.responseBytes = m.counter("response_bytes_total", "Size of response bodies.", "listener", "api")
	m.syncs = m.histogram("sync_duration_seconds", "Time to sync a file to disk.").WithLabelValues()
	h.Disk, h.Meter, h.Events = osfs.New(osfs.Options{Syncs: m}), m.meter, newEventCounter(m, h.Events)
	return m
}

func (m *Metrics) histogram(name, help string, labels ...string) *prometheus.HistogramVec {
	return promauto.With(m.registry).NewHistogramVec(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: latencyBuckets}, labels)
}

func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	return promauto.With(m.registry).NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
}

// SyncDone implements osfs.SyncMeter.
func (m *Metrics) SyncDone(took time.Duration) { m.syncs.Observe(took.Seconds()) }

// listenerMeter has the series of each API key. They are created at the key's first request.
type listenerMeter [kmsg.MaxKey + 1]func() apiSeries

type apiSeries struct {
	latency                     prometheus.Observer
	requestBytes, responseBytes prometheus.Counter
}

func (m *Metrics) meter(listener string) conn.Meter {
	meter := new(listenerMeter)
	for key := range meter {
		meter[key] = sync.OnceValue(func() apiSeries {
			labels := []string{labelValue(listener), kmsg.NameForKey(int16(key))}
			return apiSeries{m.latency.WithLabelValues(labels...), m.requestBytes.WithLabelValues(labels...), m.responseBytes.WithLabelValues(labels...)}
		})
	}
	return meter
}

// RequestDone implements conn.Meter.
func (l *listenerMeter) RequestDone(key int16, took time.Duration, requestBytes, responseBytes int64) {
	if key < 0 || int(key) >= len(l) {
		return
	}
	s := l[key]()
	s.latency.Observe(took.Seconds())
	s.requestBytes.Add(float64(requestBytes))
	s.responseBytes.Add(float64(responseBytes))
}
