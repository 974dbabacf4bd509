package cli

import (
	"log/slog"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/node/event"
)

// AuditOffline writes an audit event to standard error, after a command has changed the directories of a stopped
// node. No node is running that could log the change.
func AuditOffline(c *cobra.Command, operation string, dirs ...string) {
	host, _ := os.Hostname() // without a name, the address stays empty
	slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil)).Info(event.Audit{}.Name(),
		"principal", "UID:"+strconv.Itoa(os.Getuid()), "address", host, "operation", operation,
		"resource", "PATH:"+strings.Join(dirs, ","), "result", event.AuditSuccess)
}
