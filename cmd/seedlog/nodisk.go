package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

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
