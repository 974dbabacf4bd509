// Package transaction holds the commands that inspect and abort transactions.
package transaction

import (
	"errors"
	"fmt"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/cli"
)

// Command returns `seedlog txn`.
func Command() *cobra.Command {
	return cli.Family("txn", "List, describe and abort transactions", listCommand(), describeCommand(), findHangingCommand(), abortCommand())
}

// printTable prints rows as JSON, or as tab-separated lines below a header.
func printTable[R any](c *cobra.Command, f *cli.ClientFlags, header string, rows []R, line func(R) string) error {
	if asJSON, err := f.JSON(); err != nil || asJSON {
		return errors.Join(err, cli.PrintJSON(c.OutOrStdout(), append([]R{}, rows...)))
	}
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, header)
	for _, r := range rows {
		fmt.Fprintln(w, line(r))
	}
	return w.Flush()
}

// printable formats a transactional ID for a table. It returns "-" for an empty ID, and quotes an ID that
// needs escaping, such as one with control characters.
func printable(id string) string {
	switch quoted := strconv.Quote(id); {
	case id == "":
		return "-"
	case quoted[1:len(quoted)-1] != id:
		return quoted
	}
	return id
}

func since(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return fmt.Sprintf("%s (%v ago)", t.Format(time.RFC3339), max(time.Since(t), 0).Round(time.Second))
}
