package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"seedlog/scenarios"
)

// selection is the one run that shrink, explain or replay works on.
type selection struct {
	run    scenarios.Replay
	build  *build
	worker *worker
}

// withSelection adds the flags that select a run, parses the arguments and calls fn.
func withSelection(f *flag.FlagSet, args []string, fn func(context.Context, *selection) error) (err error) {
	s := new(selection)
	f.Uint64Var(&s.run.Seed, "seed", 0, "seed; with -mutant, the default is the first that fails")
	f.StringVar(&s.run.Scenario, "scenario", "", "scenario (default swarm, or the random scenario that the mutant names)")
	f.IntVar(&s.run.Ops, "ops", 0, "client operations")
	f.StringVar(&s.run.Mutant, "mutant", "", "patch of testdata/mutants to apply")
	file := f.String("replay", "", "replay file, instead of -seed, -scenario, -ops and -mutant")
	searchBudget := f.Duration("search", 5*time.Minute, "CPU time for finding a seed that fails with -mutant")
	if err := parseFlags(f, args); err != nil {
		return err
	}
	hasSeed := false
	f.Visit(func(given *flag.Flag) { hasSeed = hasSeed || given.Name == "seed" })
	switch {
	case *file != "" && (hasSeed || s.run != scenarios.Replay{}):
		return errors.New("-replay excludes -seed, -scenario, -ops and -mutant")
	case *file != "":
		s.run, err = scenarios.ReadReplay(*file)
	case !hasSeed && s.run.Mutant == "":
		return fmt.Errorf("%s needs -seed, -replay or -mutant", f.Name())
	default:
		_, err = scenarios.Find(s.run.Scenario)
	}
	if err != nil {
		return err
	}
	ctx, stop := interruptible()
	defer stop()
	if s.build, err = newBuild(s.run.Mutant); err != nil {
		return err
	}
	defer s.build.remove()
	s.worker = s.build.worker()
	defer s.worker.close()
	if m := s.build.mutant; m != nil {
		s.run.Scenario = cmp.Or(s.run.Scenario, m.Swarm)
	}
	s.run.Scenario = cmp.Or(s.run.Scenario, scenarios.Swarm)
	if !hasSeed && *file == "" {
		if err := s.findSeed(ctx, *searchBudget); err != nil {
			return err
		}
	}
	return fn(ctx, s)
}

// findSeed selects the first seed that fails with the mutant and passes without it.
func (s *selection) findSeed(ctx context.Context, budget time.Duration) error {
	for budget > 0 && ctx.Err() == nil {
		s.run.Seed++
		o, err := s.worker.ask(request{Run: s.run})
		if err != nil {
			return err
		}
		if budget -= o.CPU; o.OK {
			continue
		}
		if passes, err := s.passesWithoutMutant(s.run); err != nil || passes {
			fmt.Fprintln(os.Stderr, o.Line)
			return err
		}
	}
	return fmt.Errorf("seeds 1-%d of %s do not catch %s; try another -scenario or a longer -search", s.run.Seed, s.run.Scenario, s.run.Mutant)
}

func (s *selection) passesWithoutMutant(run scenarios.Replay) (bool, error) {
	w := workerOf(s.build.self, "")
	defer w.close()
	o, err := w.ask(request{Run: run})
	return err == nil && o.OK, err
}
