package rest

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/store"
)

// metrics has no label with a user's text, and so needs no login.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
}

func newMetrics(s *store.Store) *metrics {
	m := &metrics{prometheus.NewRegistry(), prometheus.NewCounterVec(
		prometheus.CounterOpts{Name: "seedlog_registry_requests_total", Help: "Requests to the registry's API."}, []string{"method", "path", "status"},
	)}
	m.registry.MustRegister(m.requests)
	gauge := func(name, help string, value func() int64) {
		opts := prometheus.GaugeOpts{Name: "seedlog_registry_" + name, Help: help}
		m.registry.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return float64(value()) }))
	}
	size := func() (n catalog.Size) {
		s.View(func(c *catalog.Catalog) { n = c.Size() })
		return n
	}
	gauge("subjects", "Subjects, including soft-deleted ones.", func() int64 { return int64(size().Subjects) })
	gauge("schemas", "Schema IDs.", func() int64 { return int64(size().IDs) })
	gauge("versions", "Versions of all subjects, including soft-deleted ones.", func() int64 { return int64(size().Versions) })
	gauge("offset", "The offset after the last record that was read from the topic.", func() int64 { return s.Status().Offset })
	gauge("skipped_records", "Records of the topic that could not be replayed.", func() int64 { return s.Status().Skipped })
	gauge("healthy", "1 if /healthz/topic succeeds, and otherwise 0.", func() int64 {
		if topicProblem(s.Status()) != nil {
			return 0
		}
		return 1
	})
	return m
}

func (m *metrics) count(rt route, status int) {
	m.requests.WithLabelValues(rt.method, rt.path, strconv.Itoa(status)).Inc()
}

func loadProblem(s store.Status) error {
	switch {
	case s.Loaded:
		return nil
	case s.Failure != nil:
		return fmt.Errorf("the topic is not loaded yet: %w", s.Failure)
	}
	return fmt.Errorf("the topic is loaded up to offset %d", s.Offset)
}

func topicProblem(s store.Status) error {
	if since := time.Since(s.ForeignWrite); since < store.ForeignQuiet {
		return fmt.Errorf("another registry wrote to the topic %v ago", since.Round(time.Second))
	}
	if s.Loaded {
		return s.Failure
	}
	return loadProblem(s)
}

// addMonitoring adds the paths for probes and metrics. An instance stays ready while the cluster is down, because it
// still serves the known IDs.
func (a *API) addMonitoring() {
	a.mux.Handle("GET /metrics", promhttp.HandlerFor(a.metrics.registry, promhttp.HandlerOpts{}))
	for path, problem := range map[string]func(store.Status) error{
		"/healthz": func(store.Status) error { return nil }, "/readyz": loadProblem, "/healthz/topic": topicProblem,
	} {
		a.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			if err := problem(a.store.Status()); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			} else {
				fmt.Fprintln(w, "ok")
			}
		})
	}
}
