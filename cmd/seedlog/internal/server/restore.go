package server

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/quorum"
	"seedlog/node/restore"
)

type restoreFlags struct {
	formatFlags
	from         string
	brokers      []int32
	dryRun, join bool
	output       string
}

func restoreCommand() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore",
		Short: "Create a node of a new cluster from another cluster's object store",
		Long: `Create a node of a new cluster from another cluster's object store, and say up to where each partition is restored.

Run it in place of "seedlog storage format" on every node, with the same flags and the old remote.storage.* settings.
The directories must be empty. Topics, settings, ACLs, quotas, group offsets and tiered records come back.
Records that were not uploaded, and SCRAM users, do not.

The old cluster loses its object store for good, even if it still runs. --dry-run changes nothing, and prints
the ID for --from. An interrupted restore continues when it is run again.`,
		Example: "  seedlog storage restore --config server.properties --dry-run\n" +
			"  seedlog storage restore --config server.properties --from OLD_ID --cluster-id NEW_ID --standalone --brokers 1",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.Register(c)
	fs := c.Flags()
	fs.StringVar(&f.from, "from", "", "the ID of the old cluster")
	fs.StringVarP(&f.clusterID, "cluster-id", "t", "", "the ID of the new cluster, the same on every node")
	fs.Int32SliceVar(&f.brokers, "brokers", nil, "the IDs of the new cluster's brokers, if they are not the old ones")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only print what would be restored")
	fs.BoolVar(&f.join, "join", false, "restore this node although the new cluster has started")
	fs.StringVar(&f.output, "format", "text", "format of the report: text or json")
	fs.BoolVarP(&f.standalone, "standalone", "s", false, "this controller is the only voter")
	fs.BoolVarP(&f.noControllers, "no-initial-controllers", "N", false, "no voters: the node joins a quorum")
	fs.StringVarP(&f.controllers, "initial-controllers", "I", "", "the voters: id@host:port:directoryId,...")
	fs.StringArrayVarP(&f.scram, "add-scram", "S", nil, "an initial user, as SCRAM-SHA-256=[name=NAME,password=PASSWORD]; may be repeated")
	c.MarkFlagsMutuallyExclusive("standalone", "no-initial-controllers", "initial-controllers")
	return c
}

func (f *restoreFlags) checkFlags() error {
	for _, id := range f.brokers {
		if id < 0 {
			return cli.Usagef("--brokers: %d is not a broker ID", id)
		}
	}
	switch {
	case f.output != "text" && f.output != "json":
		return cli.Usagef("--format %q: want text or json", f.output)
	case f.dryRun:
	case f.from == "":
		return cli.Usagef("--from is missing: name the old cluster, whose ID --dry-run prints")
	case f.clusterID == "":
		return cli.Usagef("--cluster-id is missing: the restored cluster needs a new one (seedlog storage random-uuid makes one)")
	}
	return nil
}

func (f *restoreFlags) run(c *cobra.Command) error {
	if err := f.checkFlags(); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
	cfg, err := f.Load(log)
	if err != nil {
		return err
	}
	objects, release, err := livenode.ObjectStore(cfg)
	if err != nil {
		return err
	}
	defer release()
	if objects == nil {
		return errors.New("the settings name no object store: set remote.storage.s3.bucket or remote.storage.dir, on a controller with --set")
	}
	rt := live.New(live.Options{})
	host := livenode.Host(rt, log)
	spec := restore.Spec{Objects: objects, Disk: host.Disk, Rand: host.Rand("restore"), Config: cfg, From: f.from, Brokers: f.brokers, Join: f.join}
	do := restore.Preview
	if !f.dryRun {
		if !cfg.ObjectStore().Enabled {
			return errors.New("the restored cluster needs remote.log.storage.system.enable=true on every node")
		}
		if spec.Format, err = f.spec(host, cfg); err != nil {
			return err
		}
		if spec.Format.Records, err = appendScramRecords(nil, f.scram); err != nil {
			return err
		}
		spec.Format.UnixMilli, do = rt.UnixMilli(), restore.Run
	}
	var report *restore.Report
	live.Main(rt, func(t *task.T) { report, err = do(t, spec) })
	switch {
	case err != nil:
		return err
	case f.output == "json":
		return cli.PrintJSON(c.OutOrStdout(), report)
	}
	return f.print(c.OutOrStdout(), report, spec.Format)
}

func (f *restoreFlags) print(w io.Writer, r *restore.Report, format quorum.FormatSpec) error {
	timeOf := func(ms int64) string {
		if ms < 0 {
			return "-"
		}
		return time.UnixMilli(ms).UTC().Format(time.RFC3339)
	}
	fmt.Fprintf(w, "Old cluster: %s\nMetadata stored: %s\n", cli.Cell(r.From), timeOf(r.MetadataMs))
	fmt.Fprintf(w, "Brokers: %s\nACLs: %d\nGroups: %d, with %d offsets\n\n", cli.IDList(r.Brokers), r.ACLs, r.Groups, r.Offsets)
	tw := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	fmt.Fprintln(tw, "TOPIC\tPARTITION\tSTART\tEND\tBYTES\tNEWEST RECORD")
	for _, p := range r.Partitions {
		newest := timeOf(p.NewestMs)
		if !p.Tiered {
			newest = "none: not tiered"
		}
		fmt.Fprintf(tw, "%s\t%d\t%d\t%d\t%d\t%s\n", p.Topic, p.Partition, p.Start, p.End, p.Bytes, newest)
	}
	fmt.Fprintln(tw)
	if err := tw.Flush(); err != nil {
		return err
	}
	for _, o := range r.Rewound {
		fmt.Fprintf(w, "Group %s goes back from offset %d to the end of %s-%d, %d.\n", cli.Cell(o.Group), o.From, o.Topic, o.Partition, o.To)
	}
	for _, text := range r.Warnings {
		fmt.Fprintln(w, "Warning:", text)
	}
	last := fmt.Sprintf("Restored node %d with cluster.id=%s. Restore all nodes, then start them.", format.NodeID, format.ClusterID)
	if f.dryRun {
		last = "Nothing was changed."
	}
	_, err := fmt.Fprintln(w, last)
	return err
}
