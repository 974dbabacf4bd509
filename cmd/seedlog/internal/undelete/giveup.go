package undelete

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/config"
)

// giveUp removes what an interrupted run has left: its hidden topics, its address and its work folder.
func (j *job) giveUp(ctx context.Context, c *cobra.Command, saved *plan) error {
	if err := j.cluster.checkReady(ctx); err != nil {
		return err
	}

	deleted := []string{}
	for _, name := range j.wanted.names() {
		if s := j.stages[name]; hidden(s.overrides) {
			deleted = append(deleted, name)
		} else if s.kind == copying {
			return fmt.Errorf("clients can already use topic %s: run the command without --give-up, or delete the topic first", name)
		}
	}
	if saved == nil && len(deleted) == 0 {
		return errors.New("found no interrupted run: pass the same topics and --work-dir as it had")
	}

	for _, name := range deleted {
		if _, err := j.cluster.admin.DeleteTopic(ctx, name); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("deleting the copy of %s: %w", name, err)
		}
	}
	if saved == nil {
		fmt.Fprintf(j.notes, "Warning: the run's work folder is not here, so that folder and the settings %s and %s may be left.\n",
			config.BackupSourceServers, config.BackupSourceKey)
	} else if err := j.cluster.forgetSource(ctx, saved.Address); err != nil {
		return err
	}
	if err := j.work.empty(); err != nil {
		return err
	}
	return j.Print(c, map[string][]string{"deletedCopies": deleted}, "Gave up, and deleted the unfinished copies %v.\n", deleted)
}
