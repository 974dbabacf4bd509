package devchaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/testkit/command"
	"seedlog/cmd/internal/testkit/program"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/port"
	"seedlog/cmd/seedlog/internal/cli"
)

const addressVariable, scratchVariable = "SEEDLOG_BOOTSTRAP_SERVERS", "SEEDLOG_SCRATCH"

// Host makes the cluster of each seed.
type Host struct {
	// These are the values of --nodes, --port and --data-dir.
	Nodes, Port int
	Dir         string
	// Prepare formats a cluster. The values of --set override the given settings.
	Prepare func(dir string, port int, settings []string) (Site, error)
}

// seedRun is the test of a program with one seed.
type seedRun struct {
	seed  int
	flags Flags
	c     *cobra.Command
	// The user's commands write to stdout and stderr.
	stdout, stderr *os.File
	spools         []*os.File
	// inspected, unless it is nil, receives what the program would share with other seeds.
	inspected chan<- string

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

// run tests the command on a new cluster. The error is a failure of the cluster, not of the program.
func (r *seedRun) run(ctx context.Context, host Host) (err error) {
	r.flags.config.Seed = r.seed
	if r.c.Flags().Changed("ui") {
		r.flags.config.Timeline = new(timeline.Timeline)
	}
	if !r.c.Flags().Changed("data-dir") {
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
		variables = append(variables, "SEEDLOG_SCHEMA_REGISTRY_URL="+r.registryURL)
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
	// A program that is never killed may keep committed records in its memory for all of --wait.
	if mayDie := len(f.Faults) > 0 || f.Kills > 0; mayDie && !r.c.Flags().Changed("wait") {
		cfg.Stateless = func(p program.Process) bool { return !r.usesScratch() && p.(*command.Group).Stateless(r.addresses()) }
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
	r.Result, err = program.Run(ctx, cluster, r.config())
	if err != nil || ctx.Err() != nil {
		return err
	}
	if errors.Is(r.Failure, program.ErrNeverConnected) {
		r.Failure = fmt.Errorf("%w to the address in $%s", r.Failure, addressVariable)
	}
	r.noteUnchecked()
	out := io.MultiWriter(&r.report, r.c.OutOrStdout())
	completed := r.Failure == nil && !r.CutShort
	r.Failure = errors.Join(r.Failure, printReport(out, cluster, r.flags.expectations, r.Ended, r.Unchecked...))
	// The audit is asked first, because it would take the clients of the check for the program's.
	evidence := cluster.Audit().Evidence().String()
	suspicion := cluster.Audit().Suspicion()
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
		fmt.Fprintf(out, "verified: %s; %s\n", evidence, r.Hits)
	}
	return nil
}

func (r *seedRun) noteUnchecked() {
	f := &r.flags.program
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
	if f.input != "" && f.checkCommand == "" && len(r.flags.expectations) == 0 {
		r.Unchecked = append(r.Unchecked, "whether the service's results are complete; add an expectation or --check")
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
