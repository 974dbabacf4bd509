package cli

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Patterns is --regex, with which a command's arguments are regular expressions instead of names.
type Patterns struct{ Enabled bool }

// Register adds the flag to a command.
func (p *Patterns) Register(c *cobra.Command) {
	c.Flags().BoolVar(&p.Enabled, "regex", false, "take the arguments as regular expressions, which must match a whole name")
}

// Check refuses invalid expressions. Call it before the command sends a request.
func (p Patterns) Check(args []string) error {
	if !p.Enabled {
		return nil
	} else if len(args) == 0 {
		return Usagef("--regex needs an expression as the argument")
	}
	for _, arg := range args {
		if _, err := regexp.Compile(arg); err != nil {
			return Usagef("--regex: %v; write .* for any text", err)
		}
	}
	return nil
}

// Select returns the sorted names that are among the arguments, or that match one of them.
func (p Patterns) Select(names, args []string) (selected []string) {
	for _, arg := range args {
		if p.Enabled {
			selected = append(selected, Matching(names, arg)...)
		} else if slices.Contains(names, arg) {
			selected = append(selected, arg)
		}
	}
	slices.Sort(selected)
	return slices.Compact(selected)
}

// NoMatchError means that the regular expressions of a command match nothing.
type NoMatchError struct {
	Kind string
	Args []string
}

func (e NoMatchError) Error() string {
	return fmt.Sprintf("no %s that you may describe matches %q as a whole", e.Kind, e.Args)
}

// Topics returns the arguments, or with --regex the topics that match them. An expression never matches an internal topic.
func (p Patterns) Topics(ctx context.Context, cl *kgo.Client, args []string) ([]string, error) {
	if !p.Enabled {
		return args, nil
	}
	topics, err := Topics(ctx, cl)
	if err != nil {
		return nil, err
	}
	topics.FilterInternal()
	if selected := p.Select(topics.Names(), args); len(selected) > 0 {
		return selected, nil
	}
	return nil, NoMatchError{"topic", args}
}
