package campaign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/term"

	"seedlog/cmd/internal/campaign/results"
	"seedlog/cmd/internal/campaign/runpage"
	"seedlog/scenarios"
)

const (
	// saveEvery is how often the campaign's progress is saved. It bounds the work that is lost if the process is
	// killed.
	saveEvery = 2 * time.Second
	// logEvery is the interval of progress lines when standard error is not a terminal.
	logEvery = 30 * time.Second
)

// campaign runs one shard, a subset of the planned seeds, on several worker processes.
type campaign struct {
	build                  *build
	dir                    string
	duration, shrinkBudget time.Duration
	store                  *results.Store // nil if dir is ""
	// origin is the time from which elapsed time is measured. For a resumed campaign, it is the start time minus
	// the time that had already been spent.
	origin time.Time

	mu    sync.Mutex
	shard *results.Shard
	// repeat lists the runs that were in progress when the campaign was last stopped.
	repeat []uint64
	// offered is how many of shard.Groups, the groups of similar failures, nextGroup has looked at.
	offered       int
	saved, logged time.Time
}

func (c *campaign) run(plan results.Plan, workers int) (err error) {
	c.shard = &results.Shard{Plan: plan}
	if c.dir != "" {
		if plan.Build, err = fileHash(c.build.self); err != nil {
			return err
		}
		if c.store, c.shard, err = results.Open(c.dir, plan); err != nil {
			return err
		}
		defer c.store.Close()
		if err := c.checkWorkers(); err != nil {
			return err
		}
	}
	s := c.shard
	if s.Starts > 0 {
		fmt.Fprintf(os.Stderr, "resuming %s\n", c.status())
	}
	s.Starts++
	s.Finished = false
	s.Revision = revision()
	c.origin = time.Now().Add(-s.Elapsed)
	c.logged = time.Now()
	c.repeat = slices.Clone(s.Pending)
	ctx, stop := interruptible()
	defer stop()
	errs := make([]error, workers)
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			errs[i] = c.work(ctx)
			if errs[i] != nil {
				stop()
			}
		})
	}
	wg.Wait()
	s.Finished = ctx.Err() == nil
	return errors.Join(append(errs, c.save())...)
}

// checkWorkers returns an error if a resumed campaign's worker executable has changed, so that the results of
// two versions of the source tree are not mixed.
func (c *campaign) checkWorkers() error {
	s := c.shard
	binary := c.build.worker(s.Plan.Mutant).binary
	if binary == c.build.self {
		return nil
	}
	id, err := fileHash(binary)
	if err != nil {
		return err
	}
	if s.Workers != "" && s.Workers != id {
		return fmt.Errorf("the source tree has changed since %s in %s began; use a new directory", s.Plan.Name(), c.dir)
	}
	s.Workers = id
	return nil
}

func (c *campaign) work(ctx context.Context) (err error) {
	w := c.build.worker(c.shard.Plan.Mutant)
	defer w.close()
	for err == nil && ctx.Err() == nil {
		if g, example := c.nextGroup(); g != nil {
			err = c.shrink(ctx, w, g, example)
		} else if j, ok := c.nextJob(); ok {
			err = c.runJob(ctx, w, j)
		} else {
			break
		}
	}
	return err
}

// job is run number n of the shard's plan.
type job struct {
	run scenarios.Replay
	n   uint64
}

func (c *campaign) nextJob() (job, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	plan := c.shard.Plan
	n := c.shard.Next
	if len(c.repeat) > 0 {
		n = c.repeat[0]
		c.repeat = c.repeat[1:]
		run, _ := plan.Run(n)
		return job{run, n}, true
	}
	run, ok := plan.Run(n)
	if !ok || (n > 0 && c.duration > 0 && time.Since(c.origin) >= c.duration) {
		return job{}, false
	}
	c.shard.Next = n + 1
	c.shard.Pending = append(c.shard.Pending, n)
	return job{run, n}, true
}

// nextGroup returns the next group of failures that needs shrinking, and its first failing run. The group is
// nil if there is none.
func (c *campaign) nextGroup() (*results.Group, scenarios.Replay) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.store != nil && c.shrinkBudget > 0 && c.offered < len(c.shard.Groups) {
		g := c.shard.Groups[c.offered]
		c.offered++
		if g.Shrunk == nil && g.NotShrunk == "" {
			return g, g.Examples[0]
		}
	}
	return nil, scenarios.Replay{}
}

func (c *campaign) runJob(ctx context.Context, w *worker, j job) error {
	run := j.run
	o, err := w.send(request{Run: run, Report: true})
	if err != nil || (o.Kind == "crash" && ctx.Err() != nil) {
		return err // an interrupt may have killed the worker, so leave the run pending; a resumed campaign repeats it
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shard.Pending = slices.DeleteFunc(c.shard.Pending, func(p uint64) bool { return p == j.n })
	c.shard.Totals.Add(o.totals(run.Scenario))
	if !o.OK {
		isNew := c.shard.AddGroup(o.group(run))
		if isNew || c.store == nil {
			fmt.Println(o.Report)
		}
	} else if time.Since(c.saved) < saveEvery {
		return nil
	}
	err = c.save()
	c.showProgress()
	return err
}

// shrink minimizes the first failing run of the failure group g, and writes the result as a replay file and an
// HTML page.
func (c *campaign) shrink(ctx context.Context, w *worker, g *results.Group, run scenarios.Replay) error {
	base := filepath.Join(c.dir, results.BaseName(run))
	fmt.Fprintf(os.Stderr, "shrinking seed %d of %s\n", run.Seed, run.Scenario)
	shrunk, err := c.build.shrinkRun(ctx, w, run, c.shrinkBudget)
	if ctx.Err() != nil {
		return nil // the run will be shrunk when the campaign is resumed
	}
	if err == nil {
		if err := writeShrunk(base+".json", shrunk); err != nil {
			return err
		}
		// Print the error instead of returning it. Otherwise the campaign would fail here each time that it resumes.
		if err := writePage(base+".html", w, shrunk.Replay, runpage.Zoom{}); err != nil {
			fmt.Fprintf(os.Stderr, "note: cannot write %s.html: %v\n", base, err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g.Shrunk = shrunk
	if err != nil {
		g.NotShrunk = err.Error()
	}
	return c.save()
}

// save writes the campaign's progress to c.store, unless that is nil. The caller must hold c.mu unless the
// workers have ended.
func (c *campaign) save() error {
	c.saved = time.Now()
	c.shard.Elapsed = time.Since(c.origin)
	if c.store == nil {
		return nil
	}
	return c.store.Save(c.shard)
}

func (c *campaign) showProgress() {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprintf(os.Stderr, "%s \r", c.status())
	} else if time.Since(c.logged) >= logEvery {
		c.logged = time.Now()
		fmt.Fprintln(os.Stderr, c.status())
	}
}

func (c *campaign) status() string {
	s := c.shard
	run, _ := s.Plan.Run(max(s.Next, 1) - 1)
	text := fmt.Sprintf("%s: seed=%d runs=%d failures=%d signatures=%d after %v",
		s.Plan.Name(), run.Seed, s.Totals.Runs, s.Totals.Failures, len(s.Groups), s.Elapsed.Round(time.Second))
	if c.duration > 0 {
		text += " of " + c.duration.String()
	}
	return text
}
