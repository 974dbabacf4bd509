package logs

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/disk"
	"seedlog/disk/osfs"
	"seedlog/storage"
)

func logRepairCommand() *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use:   "repair PARTITION_DIR",
		Short: "Remove damaged batches from the only copy of a partition",
		Long: `Remove damaged batches from the only copy of a partition.

The records in those batches are lost. All others keep their offsets. Each changed segment is first
copied to a backup beside it. The node must be stopped.

Do not use this while another replica has the records: a running node repairs itself from it.`,
		Example: "  seedlog log repair --dry-run seedlog-data/orders-0\n  seedlog log repair seedlog-data/orders-0",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			folder, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			var found []storage.Salvaged
			rt := live.New(live.Options{})
			live.Main(rt, func(t *task.T) {
				found, err = storage.Salvage(t, storage.Env{RT: rt, Disk: osfs.New(osfs.Options{})}, folder, dryRun)
			})
			if errors.Is(err, disk.ErrLocked) {
				return fmt.Errorf("stop the node first: %w", err)
			}
			if err == nil || len(found) > 0 {
				printRepair(c.OutOrStdout(), filepath.Base(folder), found, dryRun)
			}
			if err == nil && len(found) > 0 && !dryRun {
				cli.AuditOffline(c, "RepairLog", folder)
			}
			return err
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "report what would be lost and change nothing")
	return c
}

func printRepair(w io.Writer, name string, found []storage.Salvaged, dryRun bool) {
	lost := int64(0)
	for i, s := range found {
		outcome := "restored"
		if !s.Restored {
			outcome, lost = "lost", lost+s.To-s.From
		}
		fmt.Fprintf(w, "%s: offsets %d to %d %s (%d bytes): %v\n", filepath.Base(s.Segment), s.From, s.To-1, outcome, s.Bytes, s.Cause)
		if s.Backup != "" && (i+1 == len(found) || found[i+1].Backup != s.Backup) {
			fmt.Fprintf(w, "Backup: %s\n", s.Backup)
		}
	}
	switch {
	case len(found) == 0:
		fmt.Fprintf(w, "%s has no damage.\n", name)
	case dryRun:
		fmt.Fprintf(w, "Repairing %s would lose at most %d records. Nothing was changed.\n", name, lost)
	default:
		fmt.Fprintf(w, "Repaired %s. At most %d records are lost.\n", name, lost)
	}
}
