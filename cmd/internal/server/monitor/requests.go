package monitor

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/metrics"
)

// requestMetrics counts requests in sharded counters, which each scrape adds up. With the Prometheus library's
// own counters, all cores would write to the same cache lines.
type requestMetrics struct {
	rt                                    task.Runtime
	duration, requestBytes, responseBytes *prometheus.Desc

	mu        sync.Mutex
	listeners map[string]*listenerMeter
}

func newRequestMetrics(rt task.Runtime) *requestMetrics {
	return &requestMetrics{
		rt:            rt,
		duration:      describe("request_duration_seconds", "Time from a complete request to its written response.", "listener", "api"),
		requestBytes:  describe("request_bytes_total", "Size of requests.", "listener", "api"),
		responseBytes: describe("response_bytes_total", "Size of response bodies.", "listener", "api"),
		listeners:     map[string]*listenerMeter{},
	}
}

// listenerMeter holds one listener's request counters for each API key. A key's counters are created on its
// first request.
type listenerMeter struct {
	rt   task.Runtime
	apis [kmsg.MaxKey + 1]atomic.Pointer[task.Shards[requestCounts]]
}

type requestCounts struct {
	duration                    metrics.Histogram
	requestBytes, responseBytes atomic.Int64
}

func (m *requestMetrics) meter(listener string) conn.Meter {
	m.mu.Lock()
	defer m.mu.Unlock()
	label := labelValue(listener)
	if m.listeners[label] == nil {
		m.listeners[label] = &listenerMeter{rt: m.rt}
	}
	return m.listeners[label]
}

// RequestDone implements conn.Meter.
func (l *listenerMeter) RequestDone(key int16, took time.Duration, requestBytes, responseBytes int64) {
	if key < 0 || int(key) >= len(l.apis) {
		return
	}
	api := &l.apis[key]
	if api.Load() == nil {
		shards := new(task.Shards[requestCounts])
		shards.Init(l.rt, nil)
		api.CompareAndSwap(nil, shards)
	}
	c := api.Load().Of(rand.Uint32())
	c.duration.Observe(took)
	c.requestBytes.Add(requestBytes)
	c.responseBytes.Add(responseBytes)
}

// Describe implements prometheus.Collector.
func (m *requestMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.duration
	out <- m.requestBytes
	out <- m.responseBytes
}

// Collect implements prometheus.Collector.
func (m *requestMetrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for listener, l := range m.listeners {
		for key := range l.apis {
			if shards := l.apis[key].Load(); shards != nil {
				m.collectAPI(out, shards, listener, kmsg.NameForKey(int16(key)))
			}
		}
	}
}

func (m *requestMetrics) collectAPI(s scrape, shards *task.Shards[requestCounts], labels ...string) {
	var duration metrics.Distribution
	var received, sent float64
	for c := range shards.All() {
		duration.Add(&c.duration)
		received += float64(c.requestBytes.Load())
		sent += float64(c.responseBytes.Load())
	}
	s.distribution(m.duration, &duration, labels...)
	s.counter(m.requestBytes, received, labels...)
	s.counter(m.responseBytes, sent, labels...)
}
