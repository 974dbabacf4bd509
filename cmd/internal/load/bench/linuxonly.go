//go:build !linux

package bench

import (
	"fmt"

	"github.com/spf13/cobra"
)

// These benchmarks are refused on other systems, because they need Linux's epoll, /proc, /dev/shm or posix_fadvise.

func benchLimitsCommand() *cobra.Command  { return linuxOnly("limits") }
func benchClusterCommand() *cobra.Command { return linuxOnly("cluster") }
func benchReplayCommand() *cobra.Command  { return linuxOnly("replay") }

func linuxOnly(name string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "Needs Linux", DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error { return fmt.Errorf("bench %s needs Linux", name) },
	}
}
