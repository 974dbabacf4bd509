// Command seedlog is the broker and its command line. Each group of subcommands is a package
// under internal, listed in rootCommand.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/acl"
	"seedlog/cmd/seedlog/internal/apply"
	"seedlog/cmd/seedlog/internal/bench"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/cluster"
	"seedlog/cmd/seedlog/internal/consume"
	"seedlog/cmd/seedlog/internal/container"
	"seedlog/cmd/seedlog/internal/dev"
	"seedlog/cmd/seedlog/internal/devchaos"
	"seedlog/cmd/seedlog/internal/fixture"
	"seedlog/cmd/seedlog/internal/groups"
	"seedlog/cmd/seedlog/internal/kubernetes"
	"seedlog/cmd/seedlog/internal/logs"
	"seedlog/cmd/seedlog/internal/mirrors"
	"seedlog/cmd/seedlog/internal/nodeflags"
	"seedlog/cmd/seedlog/internal/produce"
	"seedlog/cmd/seedlog/internal/profile"
	"seedlog/cmd/seedlog/internal/quota"
	"seedlog/cmd/seedlog/internal/recovery"
	"seedlog/cmd/seedlog/internal/registrycmd"
	"seedlog/cmd/seedlog/internal/schemacmd"
	"seedlog/cmd/seedlog/internal/settings"
	"seedlog/cmd/seedlog/internal/start"
	"seedlog/cmd/seedlog/internal/storagecmd"
	"seedlog/cmd/seedlog/internal/topic"
	"seedlog/cmd/seedlog/internal/transaction"
	"seedlog/cmd/seedlog/internal/ui"
	"seedlog/cmd/seedlog/internal/undelete"
	"seedlog/cmd/seedlog/internal/user"
	"seedlog/cmd/seedlog/internal/verify"
	"seedlog/disk/osfs"
)

func main() {
	root := rootCommand()
	if !osfs.Supported {
		refuseDiskCommands(root)
	}

	stdout := new(cli.Stdout)
	root.SetOut(stdout)
	os.Exit(stdout.ExitCode(cli.Execute(root)))
}

func rootCommand() *cobra.Command {
	cobra.EnableCommandSorting = false // the help lists commands in the order in which they are added

	root := &cobra.Command{
		Use:     "seedlog",
		Version: versionText(),
		Short:   "A Kafka-compatible broker in which every failure replays from a seed",
		Long: `Seedlog is a Kafka-compatible broker in one static binary.

  seedlog start                               one node on 127.0.0.1:9092
  seedlog dev --nodes 3                       a cluster of three on this machine
  seedlog topic create orders -p 3            create a topic
  echo hello | seedlog produce orders         write
  seedlog consume orders -o start -e          read it back`,
	}
	root.SetVersionTemplate("{{.Version}}\n")

	quorum := cluster.QuorumCommand(new(nodeflags.Flags))
	quorum.AddCommand(recovery.Command())
	topics := topic.Command()
	topics.AddCommand(undelete.Command())

	addGroup(root, "Run a cluster", start.Command(), dev.Command(), ui.Command(), registrycmd.Command())
	addGroup(root, "Work with topics and records", topics, produce.Command(), consume.Command(), groups.Command(), transaction.Command(), schemacmd.Command())
	addGroup(root, "Test and measure", devchaos.TestCommand(dev.Command()), verify.Command(), bench.Command())
	addGroup(root, "Manage settings and access",
		profile.Command(), settings.Command(), user.Command(), acl.Command(), quota.Command(), apply.Command(), apply.ExportCommand())
	addGroup(root, "Operate and recover", cluster.Command(), quorum, cluster.FeatureCommand(), mirrors.Command(), storagecmd.Command(), logs.Command())

	const about = "Get help"
	addGroup(root, about, versionCommand())
	root.SetHelpCommandGroupID(about)
	root.SetCompletionCommandGroupID(about)

	addGroup(root, "Used by images, test packages and the Helm chart",
		container.Command(), container.TestContainerCommand(), fixture.Command(version), kubernetes.Command())
	return root
}

// addGroup adds commands that the help lists under one title, which is also the group's ID.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

// diskCommands lists the commands that open a node's data directory.
var diskCommands = []string{
	"start", "dev", "test", "container", "testcontainer", "kubernetes prepare", "storage format", "storage check", "storage restore",
	"log repair", "quorum recover export", "quorum recover apply", "topic undelete",
}

// refuseDiskCommands makes the diskCommands below c fail before they create a file.
func refuseDiskCommands(c *cobra.Command) {
	if slices.Contains(diskCommands, strings.TrimPrefix(c.CommandPath(), "seedlog ")) {
		c.Short += " (not on Windows)"
		c.RunE = func(*cobra.Command, []string) error {
			return fmt.Errorf("`%s` does not work on Windows, where a node cannot store data on disk: "+
				"use `seedlog fixture` for a cluster in memory, or run the Linux build in WSL or a container", c.CommandPath())
		}
	}
	for _, below := range c.Commands() {
		refuseDiskCommands(below)
	}
}
