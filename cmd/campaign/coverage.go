package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/tools/cover"

	"seedlog/cmd/internal/campaign/corpus"
	"seedlog/cmd/internal/campaign/mix"
	"seedlog/cmd/internal/campaign/results"
	"seedlog/scenarios"
)

// coverageCommand implements "campaign coverage". It lists the lines and the guards (branches that handle
// errors or reject requests) under node/ and storage/ that the random scenarios do not reach.
func coverageCommand(args []string) error {
	f := flag.NewFlagSet("coverage", flag.ExitOnError)
	seeds := f.String("seeds", "1-300", "seeds, A-B; each runs on a single broker, on a cluster and in the mix")
	workers := f.Int("workers", runtime.NumCPU(), "worker processes")
	profile := f.String("o", "", "file to keep the profile in, for go tool cover")
	lines := f.Bool("lines", true, "list lines as well as guards, which runs each seed twice")
	corpusFile := f.String("corpus", "", "run nothing, and list the guards of this corpus of campaign run")
	if err := parseFlags(f, args); err != nil {
		return err
	}
	if *corpusFile != "" {
		if f.NFlag() > 1 {
			return errors.New("-corpus excludes the other flags")
		}
		c, err := corpus.Read(*corpusFile)
		if err == nil {
			c.WriteGuards(os.Stdout)
		}
		return err
	}
	plan, err := parsePlan(*seeds, "0/1", scenarios.Swarm+","+scenarios.Cluster+","+mix.Name)
	if err != nil {
		return err
	}
	ctx, stop := interruptible()
	defer stop()
	if *lines || *profile != "" {
		err = coverLines(ctx, plan, *workers, *profile)
	}
	if err == nil && ctx.Err() == nil {
		err = coverGuards(ctx, plan, *workers)
	}
	if err == nil && ctx.Err() != nil {
		return fmt.Errorf("%w; the figures cover only some of the seeds", errInterrupted)
	}
	return err
}

// runPlan executes the runs of a plan until all are done or ctx ends.
func runPlan(ctx context.Context, plan results.Plan, workers int, start func() *worker, handle func(scenarios.Replay, *outcome)) error {
	n := uint64(0)
	next := func() (request, bool) {
		run, ok := plan.Run(n)
		n++
		return request{Run: run, Guards: true}, ok && ctx.Err() == nil
	}
	return drive(workers, start, next, func(run scenarios.Replay, o *outcome) error {
		if handle(run, o); !o.OK {
			fmt.Fprintf(os.Stderr, "FAIL %s\n  replay: %s\n", o.Signature, replayCommandLine(run))
		}
		return nil
	})
}

func coverGuards(ctx context.Context, plan results.Plan, workers int) error {
	b, err := newBuild(true)
	if err != nil {
		return err
	}
	defer b.remove()
	sites, err := b.sites("")
	if err != nil {
		return err
	}
	c := corpus.New("", sites)
	err = runPlan(ctx, plan, workers, func() *worker { return b.worker("") }, func(run scenarios.Replay, o *outcome) { c.Add(run, o.Hits, o.OK) })
	if err == nil {
		c.WriteGuards(os.Stdout)
	}
	return err
}

func coverLines(ctx context.Context, plan results.Plan, workers int, profile string) error {
	tmp, err := os.MkdirTemp("", "seedlog-coverage")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	binary := filepath.Join(tmp, "campaign")
	// -coverpkg includes ./cmd/campaign, because a program writes its coverage counters only if its main package
	// is instrumented.
	if out, err := exec.Command("go", "build", "-coverpkg=./node/...,./storage/...,./cmd/campaign", "-o", binary, "./cmd/campaign").CombinedOutput(); err != nil {
		return fmt.Errorf("building with coverage, which needs the repository's root as the working directory: %w\n%s", err, out)
	}
	start := func() *worker {
		w := workerOf(binary)
		w.env = append(w.env, "GOCOVERDIR="+tmp)
		return w
	}
	if err := runPlan(ctx, plan, workers, start, func(scenarios.Replay, *outcome) {}); err != nil {
		return err
	}
	file := cmp.Or(profile, filepath.Join(tmp, "profile"))
	if out, err := exec.Command("go", "tool", "covdata", "textfmt", "-i", tmp, "-o", file).CombinedOutput(); err != nil {
		return fmt.Errorf("merging coverage: %w\n%s", err, out)
	}
	profiles, err := cover.ParseProfiles(file)
	if err != nil {
		return err
	}
	return printCoverage(os.Stdout, profiles)
}

// printCoverage prints a line for each function with unreached code, then totals by package.
func printCoverage(out io.Writer, profiles []*cover.Profile) error {
	reached, all := map[string]int{}, map[string]int{}
	for _, p := range profiles {
		file := strings.TrimPrefix(p.FileName, "seedlog/")
		if strings.HasPrefix(file, "cmd/") || strings.Contains(file, "/models/") {
			continue
		}
		if err := printUnreached(out, file, p.Blocks); err != nil {
			return err
		}
		for _, b := range p.Blocks {
			for _, name := range []string{path.Dir(file), "total"} {
				all[name] += b.NumStmt
				reached[name] += b.NumStmt * min(b.Count, 1)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(out, "%5.1f%% of %5d statements reached: %s\n", 100*float64(reached[name])/float64(max(all[name], 1)), all[name], name)
	}
	return nil
}

func printUnreached(out io.Writer, file string, blocks []cover.ProfileBlock) error {
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, file, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, decl := range syntax.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		first, last := positions.Position(fn.Pos()).Line, positions.Position(fn.End()).Line
		var missed []string
		called := false
		for _, b := range blocks {
			switch {
			case b.StartLine < first || b.StartLine > last:
			case b.Count > 0:
				called = true
			default:
				missed = append(missed, fmt.Sprintf("%d-%d", b.StartLine, b.EndLine))
			}
		}
		switch {
		case len(missed) == 0:
		case called:
			fmt.Fprintf(out, "%s:%d: %s: lines %s\n", file, first, fn.Name, strings.Join(missed, ", "))
		default:
			fmt.Fprintf(out, "%s:%d: %s: never called\n", file, first, fn.Name)
		}
	}
	return nil
}
