package monitor

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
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
	seconds                     floatSum
	requestBytes, responseBytes atomic.Int64
	buckets                     [len(latencyBuckets) + 1]atomic.Uint64 // requests per latency bucket; unlike Prometheus buckets, these are not cumulative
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
	bucket, _ := slices.BinarySearch(latencyBuckets[:], took.Seconds())
	c.buckets[bucket].Add(1)
	c.seconds.add(took.Seconds())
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

func (m *requestMetrics) collectAPI(out chan<- prometheus.Metric, shards *task.Shards[requestCounts], labels ...string) {
	var count uint64
	var seconds, received, sent float64
	buckets := map[float64]uint64{}
	for c := range shards.All() {
		var below uint64
		for i, bound := range latencyBuckets {
			below += c.buckets[i].Load()
			buckets[bound] += below
		}
		count += below + c.buckets[len(latencyBuckets)].Load()
		seconds += c.seconds.load()
		received += float64(c.requestBytes.Load())
		sent += float64(c.responseBytes.Load())
	}
	out <- prometheus.MustNewConstHistogram(m.duration, count, seconds, buckets, labels...)
	out <- prometheus.MustNewConstMetric(m.requestBytes, prometheus.CounterValue, received, labels...)
	out <- prometheus.MustNewConstMetric(m.responseBytes, prometheus.CounterValue, sent, labels...)
}

// floatSum is an atomic sum that cannot overflow.
type floatSum struct{ bits atomic.Uint64 }

func (s *floatSum) load() float64 { return math.Float64frombits(s.bits.Load()) }

func (s *floatSum) add(v float64) {
	for {
		old := s.bits.Load()
		if s.bits.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+v)) {
			return
		}
	}
}
