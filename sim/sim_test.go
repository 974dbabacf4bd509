package sim_test

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"

	"seedlog/scenarios"
	"seedlog/sim/trace"
)

var (
	seed     = flag.Uint64("seed", 0, "run this seed only")
	scenario = flag.String("scenario", "", "scenario to run (default: swarm with -seed, otherwise all)")
	file     = flag.String("replay", "", "replay file of campaign shrink; a relative path starts at the repository's root")
	ops      = flag.Int("ops", 0, "client operations of the run with -seed")
	branches = flag.String("branches", "", "branches of the run with -seed, as a guided campaign prints them")
	schedule = flag.Uint64("schedule", 0, "run the faults of -seed under another schedule")
	events   = flag.String("events", "", "file to write every event of the run to")
	told     = flag.String("transcript", "", "file to write the faults, requests, responses and node events of the run to")
	seeds    = flag.Int("seeds", 150, "how many swarm seeds to run if no seed is given")
	clusters = flag.Int("clusters", 60, "how many cluster seeds to run if no seed is given")
)

// TestSim is the front door: with -seed or -replay it replays one run, else it runs some seeds of
// each random scenario and every scripted one.
func TestSim(t *testing.T) {
	given := make(map[string]bool)
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	switch _, err := scenarios.Find(*scenario); {
	case err != nil:
		t.Fatal(err)
	case given["replay"] && (given["seed"] || given["scenario"] || given["ops"] || given["branches"] || given["schedule"]):
		t.Fatal("-replay excludes -seed, -scenario, -ops, -branches and -schedule")
	case given["replay"]:
		replayFile(t)
		return
	case given["seed"]:
		replay(t, scenarios.Replay{Seed: *seed, Scenario: *scenario, Ops: *ops, Branches: scenarios.Branches(*branches), Schedule: *schedule})
		return
	case given["events"] || given["transcript"] || given["ops"] || given["branches"] || given["schedule"]:
		t.Fatal("-events, -transcript, -ops, -branches and -schedule need -seed")
	}
	var todo []scenarios.Options
	for _, s := range scenarios.All() {
		n := 1
		if scenarios.IsRandom(s.Name) {
			n = 4
		}
		switch s.Name {
		case scenarios.Swarm:
			n = *seeds
		case scenarios.Cluster:
			n = *clusters
		case scenarios.ClusterOfThree, scenarios.ClusterOfOne:
			n = *clusters / 10
		}
		for i := 1; i <= n && (*scenario == "" || *scenario == s.Name); i++ {
			todo = append(todo, scenarios.Options{Seed: uint64(i), Scenario: s.Name})
		}
	}
	parallel(todo, func(o scenarios.Options) {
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
	run, err := scenarios.ReadReplay(*file)
	if err != nil {
		t.Fatal(err)
	}
	if run.Mutant == "" {
		replay(t, run)
		return
	}
	if *events != "" || *told != "" {
		t.Fatal("-events and -transcript do not work with a mutant")
	}
	// The mutant has to be compiled in.
	cmd := exec.Command("go", "run", "./cmd/campaign", "replay", "-replay", *file)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

// replay runs the one seed, and writes its trace if asked to.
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
	if *told != "" {
		f, err := os.Create(*told)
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
	if !r.OK() {
		t.Fail()
	}
}

// parallel runs fn for every run, one on each processor.
func parallel(todo []scenarios.Options, fn func(scenarios.Options)) {
	next := make(chan scenarios.Options)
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
	for _, o := range todo {
		next <- o
	}
	close(next)
	wg.Wait()
}
