package sim_test

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"

	"seedlog/scenarios"
	"seedlog/scenarios/harness"
	"seedlog/sim/trace"
)

var (
	seed       = flag.Uint64("seed", 0, "run this seed only")
	scenario   = flag.String("scenario", "", "scenario to run (default: swarm with -seed, otherwise a sample, or all with SEEDLOG_FULL)")
	replayPath = flag.String("replay", "", "replay file of campaign shrink; a relative path starts at the repository's root")
	ops        = flag.Int("ops", 0, "client operations of the run with -seed")
	schedule   = flag.Uint64("schedule", 0, "run the faults of -seed under another schedule")
	events     = flag.String("events", "", "file to write every event of the run to")
	transcript = flag.String("transcript", "", "file to write the faults, requests, responses and node events of the run to")
	details    = flag.Bool("details", false, "also print the choices of the run with -seed or -replay, and all violations and stacks")
	seeds      = flag.Int("seeds", testSize(2, 150), "how many swarm seeds to run if no seed is given")
	clusters   = flag.Int("clusters", testSize(1, 60), "how many cluster seeds to run if no seed is given")
)

func TestMain(m *testing.M) {
	// A run allocates mostly short-lived objects, so a larger heap saves most of the garbage collector's time.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	m.Run()
}

// testSize returns its second argument if the environment variable SEEDLOG_FULL is set, as it is in .ci/run,
// and its first argument otherwise.
func testSize[T any](quick, full T) T {
	if os.Getenv("SEEDLOG_FULL") != "" {
		return full
	}
	return quick
}

// quickScenarios are those that run without SEEDLOG_FULL and -scenario: the main random ones, and a script for each
// part of the broker. The models have tests in their own packages.
var quickScenarios = []string{
	scenarios.Swarm, scenarios.Cluster, "backup", "mirror", "dense-transactions", "dense-shares", "churn-replication",
	"reference-experiment", "retention-by-time", "cleaner-scheduling", "self-repair", "write-error", "disk-full", "without-directory",
	"idempotence", "error-codes", "fetch-sessions", "rebalances", "uncommitted-offset",
	"high-watermark", "acks-table", "replaced-last-replica", "controlled-shutdown", "kept-reassignment", "fast-failover", "voter-changes",
}

// The full run does not use the list, so it would not notice a renamed scenario otherwise.
func TestTheQuickScenariosExist(t *testing.T) {
	for _, name := range quickScenarios {
		if _, err := scenarios.Find(name); err != nil {
			t.Error(err)
		}
	}
}

// selectedScenarios returns the names of the scenarios that TestSim runs.
func selectedScenarios() (names []string) {
	if *scenario != "" {
		return []string{*scenario}
	}
	for _, s := range scenarios.All() {
		names = append(names, s.Name)
	}
	return testSize(quickScenarios, names)
}

// seedCount returns the number of seeds that TestSim runs of the named scenario.
func seedCount(name string) int {
	switch name {
	case scenarios.Swarm:
		return *seeds
	case scenarios.Cluster:
		return *clusters
	case scenarios.ClusterOfThree, scenarios.ClusterOfOne:
		return (*clusters + 9) / 10
	}
	if scenarios.IsRandom(name) {
		return testSize(1, 4)
	}
	return 1
}

// TestSim replays the run that -seed or -replay selects. Without these flags, it runs each selected
// script once, and some seeds of each selected random scenario.
func TestSim(t *testing.T) {
	given := make(map[string]bool)
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	switch _, err := scenarios.Find(*scenario); {
	case err != nil:
		t.Fatal(err)
	case given["replay"] && (given["seed"] || given["scenario"] || given["ops"] || given["schedule"]):
		t.Fatal("-replay excludes -seed, -scenario, -ops and -schedule")
	case given["replay"]:
		replayFile(t)
		return
	case given["seed"]:
		replay(t, scenarios.Replay{Seed: *seed, Scenario: *scenario, Ops: *ops, Schedule: *schedule})
		return
	case given["events"] || given["transcript"] || given["ops"] || given["schedule"]:
		t.Fatal("-events, -transcript, -ops and -schedule need -seed")
	}
	var runs []harness.Options
	for _, name := range selectedScenarios() {
		for i := range seedCount(name) {
			runs = append(runs, harness.Options{Seed: uint64(i + 1), Scenario: name})
		}
	}
	parallel(runs, func(o harness.Options) {
		r, err := scenarios.Execute(o)
		if err != nil {
			t.Error(err)
		} else if !r.OK() {
			t.Error(r.Report())
		}
	})
}

func replayFile(t *testing.T) {
	t.Chdir("..")
	run, err := scenarios.ReadReplay(*replayPath)
	if err != nil {
		t.Fatal(err)
	}
	if run.Mutant == "" {
		replay(t, run)
		return
	}
	if *events != "" || *transcript != "" {
		t.Fatal("-events and -transcript do not work with a mutant")
	}
	// The run needs a mutant, a deliberate bug that is patched into the source. This test binary lacks it, so let
	// the "campaign" command compile it in.
	cmd := exec.Command("go", "run", "./cmd/campaign", "replay", "-replay", *replayPath, fmt.Sprint("-details=", *details))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

// replay executes one run, prints its report, and writes the files that -events and -transcript name.
func replay(t *testing.T, run scenarios.Replay) {
	o := run.Options()
	if *events != "" {
		f, err := os.Create(*events)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		o.Log = new(trace.Log)
		o.Log.Write(f)
		defer o.Log.Flush()
	}
	if scenarios.IsModel(o.Scenario) {
		o.Transcript = os.Stdout
	}
	if *transcript != "" {
		f, err := os.Create(*transcript)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		w := bufio.NewWriter(f)
		defer w.Flush()
		o.Transcript = w
	}
	r, err := scenarios.Execute(o)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println(run.Drift(r.Trace) + r.Report())
	if *details {
		fmt.Println(r.Details())
	}
	if !r.OK() {
		t.Fail()
	}
}

// parallel calls fn for each run, on GOMAXPROCS goroutines.
func parallel(runs []harness.Options, fn func(harness.Options)) {
	next := make(chan harness.Options)
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for o := range next {
				fn(o)
			}
		}()
	}
	for _, o := range runs {
		next <- o
	}
	close(next)
	wg.Wait()
}
