package campaign

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/cmd/internal/campaign/results"
	"seedlog/cmd/internal/campaign/shrink"
	"seedlog/scenarios"
)

func shrinkCommand(args []string) error {
	f := flag.NewFlagSet("shrink", flag.ExitOnError)
	out := f.String("o", "", "replay file to write (default SCENARIO-SEED.json)")
	budget := budgetFlag(f, 2*time.Minute, "CPU time; an interrupt also keeps the best result so far")
	return withSelection(f, args, func(ctx context.Context, s *selection) error {
		path := cmp.Or(*out, results.BaseName(s.run)+".json")
		if err := checkOutput(path); err != nil {
			return err
		}
		shrunk, err := s.build.shrinkRun(ctx, s.worker, s.run, *budget)
		if err != nil {
			return err
		}
		fmt.Printf("%s\nshrunk from %v to %v\n", shrunk.Report, shrunk.Before, shrunk.After)
		if err := writeShrunk(path, shrunk); err != nil {
			return err
		}
		fmt.Printf("replay: go test ./sim -replay=%q -v\n", path)
		printNotes(os.Stdout, path, shrunk)
		return nil
	})
}

// checkOutput rejects an unusable output path. It is called before shrinking, which is slow, so that the
// result is not lost.
func checkOutput(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("-o %s is a directory", path)
	}
	_, err := os.Stat(filepath.Dir(path))
	return err
}

// otherPath returns the replay file's name for the i-th run that, during shrinking, failed differently from
// the original run. The name is derived from path, the replay file of the shrunk run.
func otherPath(path string, i int) string {
	return fmt.Sprintf("%s.other-%d.json", strings.TrimSuffix(path, ".json"), i+1)
}

func writeShrunk(path string, s *results.Shrunk) error {
	err := writeReplay(path, s.Replay)
	for i, run := range s.Others {
		err = errors.Join(err, writeReplay(otherPath(path, i), run))
	}
	return err
}

func printNotes(out io.Writer, path string, s *results.Shrunk) {
	for _, note := range s.Notes {
		fmt.Fprintf(out, "  note: %s\n", note)
	}
	for i, run := range s.Others {
		fmt.Fprintf(out, "  note: a candidate failed with %s instead: %s\n", checker.Label(run.Verdict), otherPath(path, i))
	}
}

// shrinkRun reduces a failing run within a budget of CPU time.
func (b *build) shrinkRun(ctx context.Context, w *worker, run scenarios.Replay, budget time.Duration) (*results.Shrunk, error) {
	if scenarios.IsModel(run.Scenario) {
		return nil, fmt.Errorf("%s is a model, which cannot be shrunk; `campaign replay` prints the steps before a failure", run.Scenario)
	}
	if !scenarios.IsRandom(run.Scenario) {
		return nil, fmt.Errorf("%s is a scripted scenario; only random ones can be shrunk", run.Scenario)
	}
	first, err := w.send(request{Run: run})
	if err != nil {
		return nil, err
	}
	fmt.Fprint(os.Stderr, run.Drift(first.Trace))
	switch {
	case first.OK:
		return nil, fmt.Errorf("seed %d of %s passes, so there is nothing to shrink", run.Seed, run.Scenario)
	case first.Events == 0:
		return nil, fmt.Errorf("seed %d of %s crashes its process (%s), so its faults and operations cannot be listed", run.Seed, run.Scenario, first.Found)
	}
	whole := first.shrinkable()
	whole.Replay = run
	spent := first.CPU
	runs := 1
	shown := time.Now()
	var others []scenarios.Replay
	try := func(candidate scenarios.Replay) (shrink.Run, bool) {
		var o *outcome
		if o, err = w.send(request{Run: candidate}); err != nil {
			return shrink.Run{}, false
		}
		spent += o.CPU
		runs++
		result := o.shrinkable()
		fails := first.sameFailure(o)
		// Keep a candidate that fails differently from the original run, because it may show a second bug. With an
		// injected bug (a mutant), that bug is the likely cause, so the candidate is not kept.
		if !o.OK && !fails && run.Mutant == "" && !slices.ContainsFunc(others, func(old scenarios.Replay) bool { return old.Verdict == o.Found }) {
			reduction := *candidate.Reduction
			candidate.Reduction = &reduction
			candidate.Verdict = o.Found
			candidate.Trace = o.Trace
			others = append(others, candidate)
		}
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
	last, err := w.send(request{Run: run, Report: true})
	if err != nil {
		return nil, err
	}
	if !first.sameFailure(last) {
		return nil, fmt.Errorf("seed %d of %s is not deterministic; run campaign verify", run.Seed, run.Scenario)
	}
	run.Verdict = last.Found
	run.Trace = last.Trace
	shrunk := &results.Shrunk{Before: whole.Size(), After: last.shrinkable().Size(), Replay: run, Report: last.Report, Others: others}
	if last.Signature != first.Signature {
		shrunk.Notes = append(shrunk.Notes, "the shrunk run has another signature: "+last.Signature)
	}
	if run.Mutant != "" {
		passes, err := b.passesWithoutMutant(run)
		if err != nil {
			return nil, err
		}
		if !passes {
			shrunk.Notes = append(shrunk.Notes, "the shrunk run also fails without the mutant")
		}
	}
	return shrunk, nil
}

func (o *outcome) shrinkable() shrink.Run {
	return shrink.Run{Parts: o.Parts, Activity: o.Activity, Length: o.Length, Aborted: o.Aborted}
}

// sameFailure reports whether two runs violate the same invariant. If unrelated bugs can cause o's kind of
// failure, as with a panic, it compares the runs' Signature fields instead.
func (o *outcome) sameFailure(other *outcome) bool {
	if o.isBroad() {
		return o.Signature == other.Signature
	}
	return o.Found == other.Found
}

// isBroad reports whether unrelated bugs can cause o's kind of failure, as with a panic.
func (o *outcome) isBroad() bool {
	return o.Kind != "" || o.Found == "liveness" || o.Found == "scenario"
}

func writeReplay(path string, run scenarios.Replay) error {
	text, err := results.JSON(run)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
