// Package start holds the command `seedlog start`, which runs one node as this process. It connects the node to the
// process's log, signals, resource limits and service manager. Package container runs its nodes through [Flags.Run] too.
package start

import (
	"cmp"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"seedlog/clock/live"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/server/monitor"
	"seedlog/cmd/internal/server/nodeflags"
	"seedlog/node"
)

// Flags holds the flags of a command whose process is a node.
type Flags struct {
	Settings nodeflags.Flags
	// HTTP is the value of --http, which Run adds to the settings.
	HTTP string

	verbose, pprof bool
	logFormat      string
	dev            bool
}

// Setup is work that needs a serving node, and must be done before the node is ready, such as creating declared topics.
type Setup interface {
	// Start begins the work in the background. Run calls finish after the node has stopped, and returns its error.
	Start(n *node.Node, log *slog.Logger) (finish func() error)
	// Check fails until the work is done. It is part of /readyz.
	Check() error
}

// SetRelease sets the release that all nodes of this process report. Call it before one starts.
func SetRelease(version string) { livenode.Release = version }

// Command returns `seedlog start`.
func Command() *cobra.Command {
	var f Flags
	c := &cobra.Command{
		Use:   "start [PROPERTIES]",
		Short: "Run a broker",
		Long: `Run a broker.

Without a file it is one node on 127.0.0.1:9092 with its data in ./seedlog-data, which is
formatted on the first start. With a file the directories must have been formatted with
"seedlog storage format", so that a node does not start empty when its disk is not mounted.

SIGTERM or Ctrl-C stops the node cleanly. A second signal ends it immediately, and the next start recovers
the logs. SIGHUP stops the node cleanly if it runs in a terminal without nohup, and is otherwise ignored.`,
		Example: "  seedlog start\n" +
			"  seedlog start server.properties --override num.partitions=3\n" +
			"  seedlog start --listen 127.0.0.1:9999 --data-dir /tmp/seedlog --set num.partitions=3",
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				if f.Settings.File != "" || args[0] == "" {
					return cli.Usagef("name the properties file once, as the argument or with --config")
				}
				f.Settings.File = args[0]
			}
			return f.Run(nil)
		},
	}
	f.Register(c)
	c.Flags().BoolVar(&f.dev, "dev", false, "the node belongs to seedlog dev")
	c.Flags().Lookup("dev").Hidden = true
	return c
}

// Register adds the flags to a command, and makes it treat SIGHUP and bad flags as a service should.
func (f *Flags) Register(c *cobra.Command) {
	c.PreRun = func(*cobra.Command, []string) { ignoreHangupWithoutTerminal() }
	c.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return settingsFailure(err) })
	f.Settings.Register(c)
	c.Flags().BoolVarP(&f.verbose, "verbose", "v", false, "also log DEBUG events")
	c.Flags().StringVar(&f.logFormat, "log-format", "text", "format of the log: text or json")
	c.Flags().StringVar(&f.HTTP, "http", "", "host:port that serves /metrics, /healthz and /readyz (http.address)")
	c.Flags().BoolVar(&f.pprof, "pprof", false, "serve /debug/pprof/ there too (http.pprof.enable)")
}

// Run runs the node until it is stopped or fails. setup may be nil.
func (f *Flags) Run(setup Setup) error {
	log, err := f.NewLogger()
	if err != nil {
		return settingsFailure(err)
	}
	if f.HTTP != "" {
		f.Settings.Set = append(f.Settings.Set, "http.address="+f.HTTP)
	}
	if f.pprof {
		f.Settings.Set = append(f.Settings.Set, "http.pprof.enable=true")
	}
	err = f.serve(log, setup)
	if err != nil && f.logFormat == "json" {
		log.Error("node-failed", "error", err)
	}
	return err
}

// NewLogger returns a logger to standard error, as --log-format and --verbose choose.
func (f *Flags) NewLogger() (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: slog.LevelInfo}
	if f.verbose {
		options.Level = slog.LevelDebug
	}
	switch f.logFormat {
	case "text":
		return livenode.NewLogger(slog.NewTextHandler(os.Stderr, options)), nil
	case "json":
		return livenode.NewLogger(slog.NewJSONHandler(os.Stderr, options)), nil
	}
	return nil, cli.Usagef("--log-format %q: want text or json", f.logFormat)
}

func (f *Flags) serve(log *slog.Logger, setup Setup) error {
	cfg, err := f.Settings.Load(log)
	if err != nil {
		return settingsFailure(err)
	}
	if cfg.Pprof && cfg.HTTPAddress == "" {
		log.Warn("setting has no effect", "name", "http.pprof.enable", "reason", "http.address is not set")
	}
	if cfg, err = fitMemory(cfg, log); err != nil {
		return settingsFailure(err)
	}
	nodePace.Keep()
	go releaseWhenIdle()
	raiseDescriptors(log)

	rt := live.New(live.Options{Profiled: cfg.Monitoring.Pprof && cfg.HTTPAddress != ""})
	host := livenode.Host(rt, log)
	host.Net = networkWithin(cfg.MemoryLimit())
	// Only a node without a properties file formats its directory automatically. A configured node whose disk is
	// not mounted could otherwise format the mount point, and vote in the quorum with an empty log.
	host.Format = f.Settings.File == "" && f.Settings.Base == nil
	objects, release, err := stores.OpenForNode(cfg, log)
	if err != nil {
		return settingsFailure(err)
	}
	defer release()
	host.Objects = objects
	host.ReadSettings = f.Settings.Reread
	signals := stopSignals()
	var metrics *monitor.Metrics
	if cfg.HTTPAddress != "" {
		metrics = monitor.Instrument(&host)
		if setup != nil {
			metrics.AlsoReady = setup.Check
		}
	}
	service := notifySystemd(&host)
	n := node.New(host, *cfg)
	if metrics != nil {
		server, err := metrics.Serve(rt, n, cfg, log)
		if err != nil {
			return startFailure(err)
		}
		defer server.Close()
	}
	go stopOn(signals, n, log)
	if f.dev {
		go stopWithDev(n)
	}
	if setup == nil {
		return service.Run(rt, n, log)
	}
	finish := setup.Start(n, log)
	err = service.Run(rt, n, log)
	return cmp.Or(finish(), err)
}
