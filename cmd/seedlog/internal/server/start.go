// Package server holds the commands that format and run nodes.
package server

import (
	"cmp"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"seedlog/clock/live"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/monitor"
	"seedlog/cmd/seedlog/internal/systemd"
	"seedlog/node"
)

type startFlags struct {
	NodeFlags
	verbose, pprof  bool
	http, logFormat string
	dev             bool
	declarations    declarations // only `seedlog container` has any
}

// StartCommand returns `seedlog start`.
func StartCommand() *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use:   "start [PROPERTIES]",
		Short: "Run a broker",
		Long: `Run a broker.

Without a file it is one node on 127.0.0.1:9092 with its data in ./seedlog-data, which is
formatted on the first start. With a file the directories must have been formatted with
"seedlog storage format", so that a node does not start empty when its disk is not mounted.`,
		Example: "  seedlog start\n  seedlog start server.properties --override num.partitions=3\n  seedlog start --listen 127.0.0.1:9999 --data-dir /tmp/seedlog --set num.partitions=3",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				if f.file != "" || args[0] == "" {
					return cli.Usagef("name the properties file once, as the argument or with --config")
				}
				f.file = args[0]
			}
			return f.run()
		},
	}
	f.register(c)
	c.Flags().BoolVar(&f.dev, "dev", false, "the node belongs to seedlog dev")
	c.Flags().Lookup("dev").Hidden = true
	return c
}

func (f *startFlags) register(c *cobra.Command) {
	c.PreRun = func(*cobra.Command, []string) { ignoreHangupWithoutTerminal() }
	c.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return systemd.SettingsFailure(err) })
	f.Register(c)
	c.Flags().BoolVarP(&f.verbose, "verbose", "v", false, "also log DEBUG events")
	c.Flags().StringVar(&f.logFormat, "log-format", "text", "format of the log: text or json")
	c.Flags().StringVar(&f.http, "http", "", "host:port that serves /metrics, /healthz and /readyz (http.address)")
	c.Flags().BoolVar(&f.pprof, "pprof", false, "serve /debug/pprof/ there too (http.pprof.enable)")
}

func (f *startFlags) run() error {
	log, err := newLogger(f.logFormat, f.verbose)
	if err != nil {
		return systemd.SettingsFailure(err)
	}
	if f.http != "" {
		f.set = append(f.set, "http.address="+f.http)
	}
	if f.pprof {
		f.set = append(f.set, "http.pprof.enable=true")
	}
	err = f.serve(log)
	if err != nil && f.logFormat == "json" {
		log.Error("node-failed", "error", err)
	}
	return err
}

func newLogger(format string, verbose bool) (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: slog.LevelInfo}
	if verbose {
		options.Level = slog.LevelDebug
	}
	switch format {
	case "text":
		return livenode.NewLogger(slog.NewTextHandler(os.Stderr, options)), nil
	case "json":
		return livenode.NewLogger(slog.NewJSONHandler(os.Stderr, options)), nil
	}
	return nil, cli.Usagef("--log-format %q: want text or json", format)
}

func (f *startFlags) serve(log *slog.Logger) error {
	cfg, err := f.Load(log)
	if err != nil {
		return systemd.SettingsFailure(err)
	}
	if cfg.Pprof && cfg.HTTPAddress == "" {
		log.Warn("setting has no effect", "name", "http.pprof.enable", "reason", "http.address is not set")
	}
	if cfg, err = fitMemory(cfg, log); err != nil {
		return systemd.SettingsFailure(err)
	}
	paceCollector()
	go releaseWhenIdle()
	raiseDescriptors(log)

	rt := live.New(live.Options{})
	host := livenode.Host(rt, log)
	host.Net = networkWithin(cfg.MemoryLimit())
	// Only a node without a properties file formats its directory automatically. A configured node whose disk is
	// not mounted could otherwise format the mount point, and vote in the quorum with an empty log.
	host.Format = f.file == "" && f.base == nil
	objects, release, err := stores.OpenForNode(cfg, log)
	if err != nil {
		return systemd.SettingsFailure(err)
	}
	defer release()
	host.Objects, host.ReadSettings = objects, f.reread
	signals := stopSignals()
	var metrics *monitor.Metrics
	if cfg.HTTPAddress != "" {
		metrics = monitor.Instrument(&host)
		metrics.AlsoReady = f.declarations.check
	}
	service := systemd.Watch(&host)
	n := node.New(host, *cfg)
	if metrics != nil {
		server, err := metrics.Serve(rt, n, cfg.Monitoring, log)
		if err != nil {
			return systemd.StartFailure(err)
		}
		defer server.Close()
	}
	go stopOn(signals, n, log)
	if f.dev {
		go stopWithDev(n)
	}
	finish := f.declarations.start(n, log)
	err = service.Run(rt, n, log)
	return cmp.Or(finish(), err)
}
