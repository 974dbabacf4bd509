package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
)

// explainArguments makes the commands below c name a missing or unexpected argument, because cobra's checks only count
// arguments. An error from Usagef stays as it is.
func explainArguments(c *cobra.Command) {
	for _, below := range c.Commands() {
		explainArguments(below)
	}
	check := c.Args
	if check == nil || c.HasSubCommands() {
		return
	}
	c.Args = func(c *cobra.Command, args []string) error {
		err := check(c, args)
		if _, explained := errors.AsType[*usageError](err); err == nil || explained {
			return err
		}
		switch names := argumentNames(c); {
		case len(args) < len(names):
			return Usagef("missing %s; usage: %s", strings.Join(names[len(args):], " and "), c.UseLine())
		case len(args) > len(names):
			return Usagef("unexpected argument %q; usage: %s", args[len(names)], c.UseLine())
		}
		return err
	}
}

// argumentNames returns the words of c.Use between the command's name and its first flag.
func argumentNames(c *cobra.Command) []string {
	use, _, _ := strings.Cut(c.Use, " -")
	return strings.Fields(strings.ReplaceAll(use, "...", ""))[1:]
}
