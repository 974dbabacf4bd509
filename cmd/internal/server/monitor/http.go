package monitor

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"seedlog/clock/live"
	"seedlog/net/tcp"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/group"
)

// The sampling of the mutex and block profiles, which Go leaves empty by default. Each sample costs a stack trace.
const (
	mutexSampleEvery = 5                     // contended unlocks
	blockSampleEvery = 10 * time.Millisecond // of waiting
)

// Serve serves n's metrics and health checks over HTTP until the returned server is closed. It may be called
// before n has started.
func (m *Metrics) Serve(rt *live.Runtime, n *node.Node, settings *config.Config, log *slog.Logger) (*http.Server, error) {
	cfg := settings.Monitoring
	ln, err := tcp.ListenExclusive(cfg.HTTPAddress)
	if err != nil {
		return nil, fmt.Errorf("http.address (--http) must be a free host:port: %w", err)
	}
	state := &stateCollector{others: m.registry, node: n, cfg: settings, maxSeries: cfg.MetricsMaxSeries}
	order := new(groupOrder)
	state.offsets.read = func() []committed { return readOffsets(rt, n, order, cfg.MetricsMaxSeries) }
	state.shareLags.read = func() []node.SharePartitionLag { return readShareLags(rt, n, cfg.MetricsMaxSeries) }
	state.hotWindows.read = func() []hotWindow { return readHotWindows(rt, n) }
	state.groups.read = func() []group.Summary { return readGroups(rt, n, order) }
	if cfg.Pprof {
		runtime.SetMutexProfileFraction(mutexSampleEvery)
		runtime.SetBlockProfileRate(int(blockSampleEvery))
	}
	errorLog := slog.NewLogLogger(log.Handler(), slog.LevelWarn)
	server := &http.Server{
		Addr: ln.Addr().String(), Handler: m.routes(rt, n, state, cfg.Pprof, errorLog), ErrorLog: errorLog,
		ConnState: limitConnections(), ConnContext: withConn,
		ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
	}
	log.Info("http-listening", "address", server.Addr)
	go func() {
		if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			log.Error("http-failed", "error", err)
		}
	}()
	return server, nil
}

func (m *Metrics) routes(rt *live.Runtime, n *node.Node, state *stateCollector, profiles bool, log promhttp.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", limitScrapes(promhttp.HandlerFor(state, promhttp.HandlerOpts{
		ErrorLog: log, ErrorHandling: promhttp.ContinueOnError,
	})))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.Handle("GET /readyz", probe(n.CheckReady, m.AlsoReady))
	mux.Handle("GET /readyz/in-sync", probe(n.CheckInSync, m.AlsoReady))
	if profiles { // pprof.Cmdline is left out, because the command line may hold passwords
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
		if timer := rt.LockTimer(); timer != nil {
			mux.Handle("GET /debug/pprof/held", heldLocks(timer))
		}
	}
	return mux
}

// probe responds with 200 if the checks pass, and otherwise with 503 and the reason. The second check may be nil.
func probe(check, also func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		err := check()
		if err == nil && also != nil {
			err = also()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}
