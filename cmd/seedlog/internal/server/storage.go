package server

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage/record"
)

// formatFlags holds the flags of `storage format`, named as in kafka-storage.
type formatFlags struct {
	NodeFlags
	clusterID     string
	ignore        bool
	standalone    bool
	noControllers bool
	controllers   string
	release       string
	features      []string
	scram         []string
	records       []meta.Record // metadata records to add to the cluster's bootstrap metadata; not set by any flag
}

// StorageCommand returns `seedlog storage`.
func StorageCommand() *cobra.Command {
	return cli.Family("storage", "Format, check and restore data directories", formatCommand(), checkCommand(), restoreCommand(), &cobra.Command{
		Use: "random-uuid", Short: "Print a new id, for a cluster or a directory", Example: "  seedlog storage random-uuid", Args: cobra.NoArgs,
		Run: func(c *cobra.Command, _ []string) { fmt.Fprintln(c.OutOrStdout(), livenode.RandomID()) },
	})
}

func formatCommand() *cobra.Command {
	var f formatFlags
	c := &cobra.Command{
		Use:   "format",
		Short: "Format the directories of a node",
		Long: `Format the directories of a node: write meta.properties and the cluster's bootstrap metadata.

Choose the initial voters with one of these flags:
  --initial-controllers     the listed voters; use the same list on every node
  --standalone              this node alone; others can be added later
  --no-initial-controllers  none: this node joins an existing quorum
For a static quorum, set controller.quorum.voters and use none of them.
A node without other nodes in its settings is formatted as with --standalone. A directory that
is formatted already is an error.`,
		Example: "  seedlog storage format --config server.properties --cluster-id $(seedlog storage random-uuid) --standalone\n" +
			"  seedlog storage format --config server.properties -t AAAAAAAAQACAAAAAAAAAAA --initial-controllers 1@one:9093:AAAAAAAAQACAAAAAAAAAAQ,2@two:9093:AAAAAAAAQACAAAAAAAAAAg",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.OutOrStdout()) },
	}
	f.Register(c)
	fs := c.Flags()
	fs.StringVarP(&f.clusterID, "cluster-id", "t", "", "cluster id, any text; generated for a single node")
	fs.BoolVarP(&f.ignore, "ignore-formatted", "g", false, "skip directories that are already formatted")
	fs.BoolVarP(&f.standalone, "standalone", "s", false, "this controller is the only voter")
	fs.BoolVarP(&f.noControllers, "no-initial-controllers", "N", false, "no voters: the node joins a quorum")
	fs.StringVarP(&f.controllers, "initial-controllers", "I", "", "the voters: id@host:port:directoryId,...")
	fs.StringVarP(&f.release, "release-version", "r", "", "the release that sets the initial feature levels, such as 4.0")
	fs.StringArrayVarP(&f.features, "feature", "f", nil, "a feature and its level, name=level; may be repeated")
	fs.StringArrayVarP(&f.scram, "add-scram", "S", nil, "an initial user, as SCRAM-SHA-256=[name=NAME,password=PASSWORD]; may be repeated")
	c.MarkFlagsMutuallyExclusive("standalone", "no-initial-controllers", "initial-controllers")
	return c
}

func (f *formatFlags) run(w io.Writer) error {
	cfg, err := f.Load(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	if err != nil {
		return err
	}
	return f.format(w, cfg)
}

func (f *formatFlags) format(w io.Writer, cfg *config.Config) error {
	rt := live.New(live.Options{})
	host := livenode.Host(rt, slog.New(slog.DiscardHandler))
	spec, err := f.spec(host, cfg)
	if err != nil {
		return err
	}
	before := make(map[string]bool) // the directories that were already formatted, as --ignore-formatted allows
	for _, d := range append([]string{cfg.MetadataLogDir}, cfg.LogDirs...) {
		_, err := os.Stat(filepath.Join(d, "meta.properties"))
		before[d] = err == nil
	}
	var ids map[string]quorum.Identity
	live.Main(rt, func(t *task.T) {
		spec.UnixMilli = t.UnixMilli()
		ids, err = quorum.Format(t, host.Disk, spec)
	})
	if err != nil {
		return err
	}
	isSelf := func(v record.Voter) bool { return v.ID == cfg.NodeID }
	if !before[cfg.MetadataLogDir] && cfg.IsController && spec.Voters == quorum.InitialVoters && !slices.ContainsFunc(spec.Initial, isSelf) {
		fmt.Fprintf(os.Stderr, "Warning: --initial-controllers does not list node.id %d, so this controller starts as an observer.\n", cfg.NodeID)
	}
	var dirs []string
	for d := range ids {
		dirs = append(dirs, d)
	}
	slices.Sort(dirs)
	for _, d := range dirs {
		what := "Formatted %s"
		if before[d] {
			what = "%s is formatted already,"
		}
		fmt.Fprintf(w, what+" with cluster.id=%s directory.id=%s.\n", d, ids[d].ClusterID, cli.FormatID(ids[d].DirectoryID))
	}
	return nil
}

// spec builds a FormatSpec from the flags and settings.
func (f *formatFlags) spec(h node.Host, cfg *config.Config) (quorum.FormatSpec, error) {
	spec := quorum.FormatSpec{
		LogDirs: cfg.LogDirs, MetadataLogDir: cfg.MetadataLogDir, NodeID: cfg.NodeID,
		ClusterID: f.clusterID, Entropy: h.Entropy, IgnoreFormatted: f.ignore,
	}
	if err := f.clusterIDError(cfg); err != nil {
		return spec, err
	}
	if err := f.voters(cfg, &spec); err != nil {
		return spec, err
	}
	features, err := cli.ParseFeatures(f.features)
	if err != nil {
		return spec, err
	}
	spec.Records, err = meta.InitialRecords(f.release, features, spec.Voters != quorum.NoVoters)
	if err == nil {
		spec.Records, err = appendScramRecords(append(spec.Records, f.records...), f.scram)
	}
	return spec, err
}

const clusterIDMaxBytes = 255

func (f *formatFlags) clusterIDError(cfg *config.Config) error {
	if f.clusterID == "" {
		if cfg.Alone() {
			return nil
		}
		return cli.Usagef("--cluster-id is missing: the nodes of a cluster share one (seedlog storage random-uuid makes one)")
	}
	if len(f.clusterID) > clusterIDMaxBytes || !utf8.ValidString(f.clusterID) || strings.TrimSpace(f.clusterID) != f.clusterID {
		return cli.Usagef("--cluster-id must be UTF-8 text of at most %d bytes, without surrounding white space", clusterIDMaxBytes)
	}
	return nil
}

// voters sets the initial voters. Its errors use Kafka's wording.
func (f *formatFlags) voters(cfg *config.Config, spec *quorum.FormatSpec) error {
	listeners := cfg.AdvertisedControllers()
	switch {
	case f.controllers != "":
		name := "CONTROLLER"
		if len(cfg.ControllerListeners) > 0 {
			name = cfg.ControllerListeners[0]
		}
		var err error
		spec.Voters = quorum.InitialVoters
		spec.Initial, err = quorum.ParseInitialVoters(f.controllers, name)
		return err
	case f.standalone && !cfg.IsController:
		return cli.Usagef("You can only use --standalone on a controller.")
	case f.noControllers, !f.standalone && len(cfg.Voters) > 0, !cfg.IsController:
		spec.Voters = quorum.NoVoters
		return nil
	case !f.standalone && !cfg.Alone():
		return cli.Usagef("Because controller.quorum.voters is not set on this controller, you must specify one of the following: --standalone, --initial-controllers, or --no-initial-controllers.")
	}
	if len(listeners) == 0 { // a single node may have no controller listener; its voter endpoint is then its first broker listener
		listeners = cfg.AdvertisedBrokers()
	}
	l := listeners[0]
	spec.ControllerListener, spec.Host, spec.Port = l.Name, l.Host, uint16(l.Port)
	if l.Everywhere() {
		spec.Host = "localhost"
	}
	return nil
}
