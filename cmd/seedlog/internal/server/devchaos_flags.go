package server

import (
	"fmt"
	"math/rand/v2"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/seedlog/internal/cli"
)

type chaosFlags struct {
	on     bool
	kinds  []string
	config chaos.Config
}

func (f *chaosFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.on, "chaos", false, "inject faults, and report the mistakes of clients at the end")
	c.Flags().IntVar(&f.config.Seed, "seed", 0, "seed of the faults of --chaos (default: a random one)")
	c.Flags().StringSliceVar(&f.kinds, "chaos-faults", nil, fmt.Sprintf("comma-separated kinds of faults, from %v (default: all)", chaos.Kinds()))
	c.Flags().DurationVar(&f.config.Interval, "chaos-interval", chaos.DefaultInterval, "mean pause between two faults")
}

// check validates the flags and completes the config.
func (f *chaosFlags) check(c *cobra.Command, nodes int) error {
	for _, name := range []string{"seed", "chaos-faults", "chaos-interval"} {
		if !f.on && c.Flags().Changed(name) {
			return cli.Usagef("--%s needs --chaos", name)
		}
	}
	for _, name := range []string{"restart", "http"} {
		if f.on && c.Flags().Changed(name) {
			return cli.Usagef("--%s does not work with --chaos", name)
		}
	}
	if c.Flags().Changed("chaos-faults") && len(f.kinds) == 0 {
		return cli.Usagef("--chaos-faults is empty; the kinds are %v", chaos.Kinds())
	}
	if !c.Flags().Changed("seed") {
		f.config.Seed = rand.IntN(1_000_000)
	}
	for _, k := range f.kinds {
		f.config.Kinds = append(f.config.Kinds, chaos.Kind(k))
	}
	if err := f.config.Check(nodes); err != nil {
		return cli.Usagef("--chaos: %v", err)
	}
	return nil
}
