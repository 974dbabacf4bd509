package devchaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/testkit/audit/reference"
	"seedlog/cmd/internal/testkit/command"
	"seedlog/cmd/internal/testkit/program"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/port"
	"seedlog/cmd/seedlog/internal/cli"
)

const addressVariable, scratchVariable = cli.BrokersVariable, "SEEDLOG_SCRATCH"

// Host makes the cluster of each seed.
type Host struct {
	// These are the values of --nodes, --port and --data-dir.
	Nodes, Port int
	Dir         string
	// Prepare formats a cluster. The values of --set override the given settings.
	Prepare func(dir string, port int, settings []string) (Site, error)
}

// seedRun is the test of a program with one seed, or a reference run.
type seedRun struct {
	seed int
	// reference is the number, from 1, of a reference run, which has no faults. It leaves a Run for each --expect-same in recorded.
	reference int
	recorded  []reference.Run

	flags Flags
	c     *cobra.Command
	// The user's commands write to stdout and stderr.
	stdout, stderr *os.File
	spools         []*os.File
	// inspected, unless it is nil, receives what the program would share with other seeds.
	inspected chan<- string
	// cancel interrupts a run that has begun.
	cancel context.CancelFunc

	brokers              []string
	registryURL, scratch string

	program.Result
	// err is a failure of the cluster, or an interruption.
	err      error
	took     time.Duration
	finished bool
	// These hold copies of what was printed.
	faults, report strings.Builder
}

// begin starts the run, unless it has an error already. The channel is closed at its end.
func (r *seedRun) begin(ctx context.Context, host Host) <-chan struct{} {
	ctx, r.cancel = context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer r.cancel()
		began := time.Now()
		if r.err == nil {
			r.err = r.run(ctx, host)
		}
		if ctx.Err() != nil {
			r.err = cli.ErrInterrupted
		}
		r.took = time.Since(began)
	}()
	return ended
}

// run tests the command on a new cluster. The error is a failure of the cluster, not of the program.
func (r *seedRun) run(ctx context.Context, host Host) (err error) {
	r.flags.config.Seed = r.seed
	if r.c.Flags().Changed("ui") && r.reference == 0 {
		r.flags.config.Timeline = new(timeline.Timeline)
	}
	if !r.c.Flags().Changed("data-dir") || r.reference > 0 {
		if host.Dir, err = os.MkdirTemp("", "seedlog-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(host.Dir)) }()
	} else if entries, _ := os.ReadDir(host.Dir); len(entries) > 0 || host.Dir == "" { // Prepare reports an unusable directory
		return cli.Usagef("--data-dir %q must be new or empty, because a command runs against a new cluster", host.Dir)
	}
	site, err := r.prepare(host)
	if err != nil {
		return err
	}
	r.Failure = errors.New("the cluster did not start")
	return r.flags.withChaosCluster(ctx, site, func(ctx context.Context, cluster *testcluster.Cluster) error {
		url, stop, err := site.Serve(ctx, r.c, cluster.DialUnobserved, r.flags.config.Timeline)
		if err != nil {
			return err
		}
		defer stop()
		r.brokers = site.Nodes().Brokers()
		r.registryURL = url
		cluster.Audit().DecodeWith(decoderFor(site.Decoder()))
		return r.test(ctx, cluster)
	})
}

func (r *seedRun) prepare(host Host) (site Site, err error) {
	if !r.c.Flags().Changed("port") {
		if host.Port, err = port.Free(2 * host.Nodes); err != nil {
			return nil, err
		}
	}
	// Kafka's 50 partitions for each internal topic would only slow a run down.
	settings := []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"}
	if r.flags.program.test {
		settings = append(settings, "num.partitions=3")
	}
	if site, err = host.Prepare(host.Dir, host.Port, settings); err != nil {
		return nil, err
	}
	if r.scratch, err = filepath.Abs(filepath.Join(host.Dir, "scratch")); err != nil {
		return nil, err
	}
	return site, os.Mkdir(r.scratch, 0o777)
}

// start starts one of the user's commands.
func (r *seedRun) start(args []string, variables ...string) (program.Process, error) {
	variables = append(variables, addressVariable+"="+strings.Join(r.brokers, ","), fmt.Sprint("SEEDLOG_SEED=", r.seed), scratchVariable+"="+r.scratch)
	if r.registryURL != "" {
		variables = append(variables, cli.RegistryVariable+"="+r.registryURL)
	}
	return command.Start(args, variables, r.stdout, r.stderr)
}

func (r *seedRun) config() program.Config {
	f := &r.flags.program
	cfg := f.Config
	cfg.Chaos = r.flags.config
	cfg.Expectations = r.flags.expectations
	cfg.Log = io.MultiWriter(&r.faults, r.c.ErrOrStderr())
	cfg.MayHide = true
	cfg.Start = func(instance, restarts int) (program.Process, error) {
		return r.start(f.command, fmt.Sprint("SEEDLOG_INSTANCE=", instance), fmt.Sprint("SEEDLOG_RESTARTS=", restarts))
	}
	if f.input != "" {
		cfg.Input = func() (program.Process, error) { return r.start([]string{"sh", "-c", f.input}) }
	}
	if r.inspected != nil {
		cfg.Inspect = func(p program.Process) { r.inspected <- r.shared(p.(*command.Group)) }
	}
	cfg.Stateless = func(p program.Process) bool { return !r.usesScratch() && p.(*command.Group).Stateless(r.addresses()) }
	if r.reference > 0 {
		return r.withoutFaults(cfg)
	}
	return cfg
}

func (r *seedRun) addresses() []string { return append([]string{r.registryURL}, r.brokers...) }

func (r *seedRun) usesScratch() bool {
	entries, _ := os.ReadDir(r.scratch)
	return len(entries) > 0
}

// shared describes what the program may share with that of another seed, or returns "".
func (r *seedRun) shared(g *command.Group) string {
	shared := g.Shares(r.addresses(), r.scratch)
	if shared == "" && r.flags.program.Checked && !r.usesScratch() {
		return "has no results in $" + scratchVariable + " yet"
	}
	return shared
}

// test runs the command, prints the report and runs the check. Findings count as a failure of the program.
func (r *seedRun) test(ctx context.Context, cluster *testcluster.Cluster) (err error) {
	cfg := r.config()
	cfg.CheckInput = func() error { return r.checkInput(cluster, false) }
	r.Result, err = program.Run(ctx, cluster, cfg)
	if err != nil || ctx.Err() != nil {
		return err
	}
	if errors.Is(r.Failure, program.ErrNeverConnected) {
		r.Failure = fmt.Errorf("%w to the address in $%s", r.Failure, addressVariable)
	}
	if r.reference > 0 {
		if r.Failure == nil {
			r.Failure = r.record(cluster)
		}
		return nil
	}

	if errors.Is(r.Failure, reference.ErrStale) {
		return r.Failure
	}
	if err := r.checkInput(cluster, r.Failure == nil); err != nil {
		return err
	}

	r.noteUnchecked()
	out := io.MultiWriter(&r.report, r.c.OutOrStdout())
	completed := r.Failure == nil && !r.CutShort
	r.Failure = errors.Join(r.Failure, r.printReport(out, cluster))
	// The audit is asked first, because it would take the clients of the check for the program's.
	evidence := cluster.Audit().Evidence().String()
	suspicion := cluster.Audit().Suspicion()
	gaps := len(cluster.Audit().Doubts()) + len(r.Unfinished) + len(r.flags.program.same.unchecked)
	if completed && r.flags.program.Checked {
		evidence = "the check passed; " + evidence
		if err := r.check(ctx); err != nil && ctx.Err() == nil {
			if !errors.Is(err, errNoVerdict) {
				fmt.Fprintf(out, "check: %s\n", suspicion)
			}
			r.Failure = errors.Join(r.Failure, fmt.Errorf("the check failed: %w", err))
		}
	}
	if r.Failure == nil && ctx.Err() == nil {
		r.Failure = r.printVerified(out, evidence, gaps > 0)
	}
	return nil
}

// printVerified concludes a seed without findings. A gap in the comparison fails it only under --strict, because a correct service
// can leave the same gap: a filter behind a topic of its own looks like a lost retry, and a running total like a lost window.
func (r *seedRun) printVerified(out io.Writer, evidence string, hasGaps bool) error {
	if hasGaps && r.flags.program.strict {
		return errors.New(`the comparison is incomplete, as the lines with "not checked" say (--strict)`)
	}
	fmt.Fprintf(out, "verified: %s; %s\n", evidence, r.Hits)
	if hasGaps {
		r.c.PrintErrln(`warning: this seed does not rule out a loss in what was "not checked"; --strict fails such a seed`)
	}
	return nil
}

// printReport returns an error if there are findings. Without --verbose, it lists only the doubts about what the user
// has asked for. If the user has asked for nothing, those are all doubts about this run.
func (r *seedRun) printReport(out io.Writer, cluster *testcluster.Cluster) error {
	findings, unchecked := makeReport(cluster, r.flags.expectations, r.Ended)
	if path := r.flags.program.same.loadFrom; path != "" && len(findings) > 0 {
		note := fmt.Sprintf("whether the service still gives the outputs of %q without faults; if it has changed, save them again", path)
		r.Unchecked = append(r.Unchecked, note)
	}
	if r.flags.program.verbose {
		return printFindings(out, findings, slices.Concat(unchecked, []string{unsentRecords}, r.Unchecked, r.CrashNotes()))
	}
	if r.judgesResults() {
		unchecked = cluster.Audit().Doubts()
	}
	return printFindings(out, findings, append(unchecked, r.Unchecked...))
}

// judgesResults reports whether an expectation or a check says what the program must have done.
func (r *seedRun) judgesResults() bool {
	return r.flags.program.Checked || len(r.flags.expectations)+len(r.flags.program.References) > 0
}

func (r *seedRun) noteUnchecked() {
	f := &r.flags.program
	r.Unchecked = append(r.Unchecked, f.same.unchecked...)
	ended := "the program ended"
	remedy := "let it run longer"
	if f.input != "" {
		ended = "the input was processed"
		remedy = "spread it over a longer time"
	}
	if r.Faults == 0 && len(f.Faults) == 0 {
		r.Unchecked = append(r.Unchecked, fmt.Sprintf("%s before any fault; %s, or lower --chaos-interval", ended, remedy))
	}
	if r.Kills < f.Kills {
		r.Unchecked = append(r.Unchecked, fmt.Sprintf("%s after %d of its %d kills", ended, r.Kills, f.Kills))
	}
	if f.input != "" && !r.judgesResults() {
		r.Unchecked = append(r.Unchecked, "whether the service's results are complete; add --expect-same or --check")
	}
	if f.Checked && r.seed > f.firstSeed && !r.usesScratch() {
		note := "whether the check sees the results of an earlier seed; keep them in $" + scratchVariable + ", or delete them in each seed"
		r.Unchecked = append(r.Unchecked, note)
	}
}

// The shell exits with these codes if it cannot run a command.
const notExecutableCode, notFoundCode = 126, 127

// errNoVerdict marks a failure of the check that says nothing about the program.
var errNoVerdict = errors.New("it gave no verdict")

func (r *seedRun) check(ctx context.Context) error {
	f := &r.flags.program
	ctx, cancel := context.WithTimeoutCause(ctx, f.Timeout, fmt.Errorf("%w within %v (--timeout)", errNoVerdict, f.Timeout))
	defer cancel()
	r.c.PrintErrf("run the check, for at most %v (--timeout)\n", f.Timeout)
	p, err := r.start([]string{"sh", "-c", f.checkCommand})
	if err != nil {
		return err
	}
	err = program.Finish(ctx, p)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && (exit.ExitCode() == notExecutableCode || exit.ExitCode() == notFoundCode) {
		return fmt.Errorf("%w, because a command is missing or not executable: %w", errNoVerdict, err)
	}
	return err
}
