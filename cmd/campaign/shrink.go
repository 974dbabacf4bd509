package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"seedlog/cmd/internal/results"
	"seedlog/cmd/internal/shrink"
	"seedlog/scenarios"
)

func shrinkCommand(args []string) error {
	f := flag.NewFlagSet("shrink", flag.ExitOnError)
	out := f.String("o", "", "replay file to write (default SCENARIO-SEED.json)")
	budget := f.Duration("budget", 2*time.Minute, "CPU time; an interrupt also keeps the best result so far")
	return withSelection(f, args, func(ctx context.Context, s *selection) error {
		shrunk, err := shrinkRun(ctx, s.worker, s.run, *budget)
		if err != nil {
			return err
		}
		fmt.Printf("%s\nshrunk from %v to %v\n", shrunk.Report, shrunk.Before, shrunk.After)
		path := cmp.Or(*out, results.BaseName(s.run)+".json")
		if err := writeReplay(path, shrunk.Replay); err != nil {
			return err
		}
		fmt.Printf("replay: go test ./sim -replay=%q -v\n", path)
		if s.run.Mutant == "" {
			return nil
		}
		passes, err := s.passesWithoutMutant(shrunk.Replay)
		if err == nil && !passes {
			fmt.Println("note: the shrunk run also fails without the mutant")
		}
		return err
	})
}

// shrinkRun reduces a failing run within a budget of CPU time.
func shrinkRun(ctx context.Context, w *worker, run scenarios.Replay, budget time.Duration) (*results.Shrunk, error) {
	if !scenarios.IsRandom(run.Scenario) {
		return nil, fmt.Errorf("%s is a scripted scenario; only random ones can be shrunk", run.Scenario)
	}
	first, err := w.ask(request{Run: run})
	switch {
	case err != nil:
		return nil, err
	case first.OK:
		return nil, fmt.Errorf("seed %d of %s passes, so there is nothing to shrink", run.Seed, run.Scenario)
	case first.Events == 0:
		return nil, fmt.Errorf("seed %d of %s ends its process (%s), so its parts are unknown", run.Seed, run.Scenario, first.Found)
	}
	whole := first.shrinkable()
	whole.Replay = run
	spent, runs, shown := first.CPU, 1, time.Now()
	try := func(candidate scenarios.Replay) (shrink.Run, bool) {
		var o *outcome
		if o, err = w.ask(request{Run: candidate}); err != nil {
			return shrink.Run{}, false
		}
		spent, runs = spent+o.CPU, runs+1
		result, fails := o.shrinkable(), first.sameFailure(o)
		if fails && time.Since(shown) > 5*time.Second {
			shown = time.Now()
			fmt.Fprintf(os.Stderr, "seed %d still fails with %v\n", run.Seed, result.Size())
		}
		return result, fails
	}
	best := shrink.Minimize(whole, try, func() bool { return err != nil || ctx.Err() != nil || spent >= budget })
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(os.Stderr, "seed %d: tried %d runs in %.1f core-seconds\n", run.Seed, runs, spent.Seconds())
	run = best.Replay
	last, err := w.ask(request{Run: run, Report: true})
	if err != nil {
		return nil, err
	}
	if !first.sameFailure(last) {
		return nil, fmt.Errorf("seed %d of %s is not deterministic; run campaign verify", run.Seed, run.Scenario)
	}
	run.Verdict, run.Trace = last.Found, last.Trace
	return &results.Shrunk{Before: whole.Size(), After: best.Size(), Replay: run, Report: last.Report}, nil
}

func (o *outcome) shrinkable() shrink.Run {
	return shrink.Run{Parts: o.Parts, Activity: o.Activity, Length: o.Length, Aborted: o.Aborted}
}

// sameFailure reports whether two runs violate the same invariant. Verdicts that cover unrelated
// causes, such as a panic, must also have the same signature.
func (o *outcome) sameFailure(other *outcome) bool {
	if o.Kind != "" || o.Found == "liveness" || o.Found == "scenario" {
		return o.Signature == other.Signature
	}
	return o.Found == other.Found
}

func writeReplay(path string, run scenarios.Replay) error {
	text, err := results.JSON(run)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
