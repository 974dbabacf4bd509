package devchaos

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/testkit/audit/reference"
)

// RunProgram tests the command on each seed, and then prints a summary.
func (f *Flags) RunProgram(c *cobra.Command, host Host) error {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores the signal
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(c.Context(), signals...)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed output must not end this process before it cleans up
	results := &seedResults{out: c.OutOrStdout(), junit: f.program.junit, command: f.program.command}
	if err := results.save(); err != nil {
		return cli.Usagef("--junit: %v", err)
	}
	defer results.printFailures()
	s := &scheduler{flags: f, c: c, host: host, width: f.program.parallel, ended: make(chan *seedRun), inspected: make(chan string, 1)}
	defer s.discardSeeds()
	if s.width > 1 && !c.Flags().Changed("parallel") && f.program.lastSeed > f.program.firstSeed {
		s.width = 1
		s.probing = true
	}
	if len(f.program.same.specs) > 0 && f.program.same.loadFrom == "" {
		began := time.Now()
		if err := s.recordReferences(ctx); err != nil {
			return results.failReferences(err, time.Since(began))
		}
	}
	if err := s.run(ctx, results); err != nil {
		return err
	}
	return results.conclude()
}

// scheduler runs seeds side by side, and prints them in order. A seed that starts when all earlier ones are printed
// writes directly to the output, and any other to a spool.
//
// Unless the user has chosen how many seeds run at once, the first run starts alone. The others join it if its program
// uses nothing that they would share, such as a port or a database.
type scheduler struct {
	flags *Flags
	c     *cobra.Command
	host  Host

	width, started, running int
	probing                 bool
	unprinted               []*seedRun
	ended                   chan *seedRun
	inspected               chan string // what the first seed's program shares, or ""
	// provisional is the reference of the seeds that have started before the second reference run has ended.
	provisional reference.Saved
}

// unprintedMax limits the spools that wait for a slow seed.
const unprintedMax = 128

func (s *scheduler) run(ctx context.Context, results *seedResults) error {
	for {
		if err := s.print(results); err != nil {
			return err
		}
		for s.mayStart(s.width) && (ctx.Err() == nil || s.running == 0) {
			s.start(ctx, len(s.unprinted) > 0)
		}
		if s.running == 0 {
			return nil
		}
		select {
		case shared := <-s.inspected:
			s.widen(shared)
		case run := <-s.ended:
			s.noteEnd(run)
		}
	}
}

// mayStart reports whether a seed is left, and whether there is room for it.
func (s *scheduler) mayStart(width int) bool {
	f := &s.flags.program
	return s.started <= f.lastSeed-f.firstSeed && s.running < width && len(s.unprinted) < unprintedMax
}

func (s *scheduler) noteEnd(run *seedRun) {
	run.finished = true
	s.running--
}

func (s *scheduler) newRun(seed int) *seedRun {
	own := *s.c // with writers of its own
	return &seedRun{seed: seed, flags: *s.flags, c: &own, stdout: os.Stdout, stderr: os.Stderr}
}

// start starts the next seed.
func (s *scheduler) start(ctx context.Context, spooled bool) {
	run := s.newRun(s.flags.program.firstSeed + s.started)
	s.started++
	if s.probing {
		run.inspected = s.inspected
		s.probing = false
	}
	if spooled {
		run.err = run.spool()
	}
	s.unprinted = append(s.unprinted, run)
	s.running++
	ended := run.begin(ctx, s.host)
	go func() {
		<-ended
		s.ended <- run
	}()
}

func (s *scheduler) widen(shared string) {
	if shared == "" {
		s.width = s.flags.program.parallel
		return
	}
	s.c.PrintErrf("the seeds run one after another, because the program %s; if they cannot disturb each other, set --parallel %d\n",
		shared, s.flags.program.parallel)
}

func (s *scheduler) print(results *seedResults) error {
	for len(s.unprinted) > 0 && s.unprinted[0].finished {
		run := s.unprinted[0]
		s.unprinted = s.unprinted[1:]
		if err := run.unspool(s.c.OutOrStdout(), s.c.ErrOrStderr()); err != nil {
			return err
		}
		if err := results.add(run); err != nil {
			return err
		}
	}
	return nil
}

// discardSeeds stops the seeds that are not printed, and discards their output. They then count as not started.
func (s *scheduler) discardSeeds() {
	for _, run := range s.unprinted {
		run.cancel()
	}
	for ; s.running > 0; s.running-- {
		<-s.ended
	}
	for _, run := range s.unprinted {
		_ = run.unspool(io.Discard, io.Discard) // nothing depends on this output
	}
	s.started -= len(s.unprinted)
	s.unprinted = nil
}

// oneOutput reports whether standard output and error are the same file, in which the order of their lines matters.
var oneOutput = sync.OnceValue(func() bool {
	out, outErr := os.Stdout.Stat()
	other, err := os.Stderr.Stat()
	return outErr == nil && err == nil && os.SameFile(out, other)
})

// spool sends the seed's output to temporary files.
func (r *seedRun) spool() error {
	for len(r.spools) == 0 || (len(r.spools) == 1 && !oneOutput()) {
		file, err := os.CreateTemp("", "seedlog-output-")
		if err != nil {
			return err
		}
		r.spools = append(r.spools, file)
	}
	r.stdout, r.stderr = r.spools[0], r.spools[len(r.spools)-1]
	r.c.SetOut(r.stdout)
	r.c.SetErr(r.stderr)
	return nil
}

// unspool copies the temporary files to standard output and error, and deletes them.
func (r *seedRun) unspool(to ...io.Writer) (err error) {
	for i, file := range r.spools {
		_, seekErr := file.Seek(0, io.SeekStart)
		_, copyErr := io.Copy(to[i], file)
		err = errors.Join(err, seekErr, copyErr, file.Close(), os.Remove(file.Name()))
	}
	return err
}
