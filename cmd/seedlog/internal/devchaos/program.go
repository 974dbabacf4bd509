package devchaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testkit/program"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/port"
	"seedlog/cmd/seedlog/internal/cli"
)

// defaultWait exceeds the clients' default session timeout, for which a group may have to wait.
const defaultWait = time.Minute

// programFlags holds the flags of `seedlog dev --chaos -- COMMAND`.
type programFlags struct {
	program.Config
	seeds, junit        string
	firstSeed, lastSeed int
}

func (f *programFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.seeds, "seeds", "", "run COMMAND once for each seed of a `range`, such as 1-20")
	c.Flags().IntVar(&f.Kills, "kill-program", 0, "kill COMMAND with SIGKILL and start it again, this many `times` for each seed")
	c.Flags().DurationVar(&f.Timeout, "timeout", 10*time.Minute, "time limit of COMMAND for each seed")
	c.Flags().BoolVar(&f.Restart, "restart-program", false, "start COMMAND again if it fails after it has connected, as a supervisor does")
	c.Flags().StringVar(&f.Input, "input", "", "a shell `command` that feeds COMMAND, which is then a service that does not exit")
	c.Flags().DurationVar(&f.Wait, "wait", defaultWait, "with --input, how long the service may make no progress after the faults")
	c.Flags().StringVar(&f.junit, "junit", "", "write the result of each seed to this `file`, as JUnit XML")
}

// check validates the flags and the command. The argument `seed` is the seed to use without --seeds.
func (f *programFlags) check(c *cobra.Command, seed int) error {
	f.Command, f.firstSeed, f.lastSeed = c.Flags().Args(), seed, seed
	switch {
	case len(f.Command) > 0 && c.ArgsLenAtDash() != 0:
		return cli.Usagef("unexpected argument %q: a program to test follows `--chaos --`", f.Command[0])
	case len(f.Command) == 0 && c.ArgsLenAtDash() == 0:
		return cli.Usagef("name a command after --")
	case len(f.Command) == 0:
		return refuseFlags(c, "needs --chaos and a command after --", "seeds", "kill-program", "timeout", "restart-program", "input", "wait", "junit")
	case f.Kills < 0:
		return cli.Usagef("--kill-program must not be negative")
	case f.Timeout <= 0 || f.Wait <= 0:
		return cli.Usagef("--timeout and --wait must be positive")
	case c.Flags().Changed("input") && strings.TrimSpace(f.Input) == "":
		return cli.Usagef("--input is empty")
	case c.Flags().Changed("wait") && f.Input == "":
		return cli.Usagef("--wait needs --input")
	}
	if _, err := exec.LookPath(f.Command[0]); err != nil {
		return cli.Usagef("cannot run the program: %v", err)
	}
	if !c.Flags().Changed("seeds") {
		return nil
	}
	first, last, _ := strings.Cut(f.seeds, "-")
	var firstErr, lastErr error
	f.firstSeed, firstErr = strconv.Atoi(first)
	f.lastSeed, lastErr = strconv.Atoi(last)
	if firstErr != nil || lastErr != nil || f.lastSeed < f.firstSeed {
		return cli.Usagef("--seeds %q: want FIRST-LAST, such as 1-20", f.seeds)
	}
	return refuseFlags(c, "does not work with --seeds", "seed", "data-dir")
}

// Host makes the cluster of each seed.
type Host struct {
	// These are the values of --nodes, --port and --data-dir.
	Nodes, Port int
	Dir         string
	// Prepare formats a cluster. The values of --set override the given settings.
	Prepare func(dir string, port int, settings []string) (Site, error)
}

// RunProgram tests the command on each seed, and then prints how to replay the seeds that failed.
func (f *Flags) RunProgram(c *cobra.Command, host Host) error {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores the signal
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(c.Context(), signals...)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed output must not end this process before it cleans up
	flags := &f.program
	results := &seedResults{out: c.OutOrStdout(), junit: flags.junit, command: flags.Command}
	if err := results.save(); err != nil {
		return cli.Usagef("--junit: %v", err)
	}
	defer results.printReplays()
	for i := 0; i <= flags.lastSeed-flags.firstSeed; i++ {
		run := &seedRun{seed: flags.firstSeed + i, began: time.Now()}
		run.err = f.runSeed(ctx, c, host, run)
		if ctx.Err() != nil {
			run.err = cli.ErrInterrupted
		}
		if err := results.add(run); err != nil {
			return err
		}
	}
	return results.verdict()
}

// runSeed tests the command on a new cluster. The error is a failure of the cluster, not of the program.
func (f *Flags) runSeed(ctx context.Context, c *cobra.Command, host Host, outcome *seedRun) (err error) {
	run := *f
	run.config.Seed = outcome.seed
	if c.Flags().Changed("ui") {
		run.config.Timeline = new(timeline.Timeline)
	}
	// Kafka's 50 partitions for each internal topic would only slow a run down.
	settings := []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"}
	if !c.Flags().Changed("data-dir") {
		if host.Dir, err = os.MkdirTemp("", "seedlog-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(host.Dir)) }()
	} else if entries, _ := os.ReadDir(host.Dir); len(entries) > 0 || host.Dir == "" { // Prepare reports an unusable directory
		return cli.Usagef("--data-dir %q must be new or empty, because a command runs against a new cluster", host.Dir)
	}
	if !c.Flags().Changed("port") {
		if host.Port, err = port.Free(2 * host.Nodes); err != nil {
			return err
		}
	}
	site, err := host.Prepare(host.Dir, host.Port, settings)
	if err != nil {
		return err
	}
	outcome.Failure = errors.New("the cluster did not start")
	return run.withChaosCluster(ctx, site, func(ctx context.Context, cluster *testcluster.Cluster) error {
		url, stop, err := site.Serve(ctx, c, cluster.DialUnobserved, run.config.Timeline)
		if err != nil {
			return err
		}
		defer stop()
		run.program.RegistryURL = url
		return run.testProgram(ctx, c, cluster, site.Nodes(), outcome)
	})
}

// testProgram runs the command and prints the report. Findings count as a failure of the program.
func (f *Flags) testProgram(ctx context.Context, c *cobra.Command, cluster *testcluster.Cluster, nodes localnode.Cluster, run *seedRun) (err error) {
	cfg := f.program.Config
	cfg.Chaos, cfg.Expectations, cfg.Log = f.config, f.expectations, io.MultiWriter(&run.faults, c.ErrOrStderr())
	cfg.Brokers = nodes.Brokers()
	run.Result, err = program.Run(ctx, cluster, cfg)
	if err != nil || ctx.Err() != nil {
		return err
	}
	ended, remedy := "the program ended", "let it run longer"
	if cfg.Input != "" {
		ended, remedy = "the input was processed", "spread it over a longer time"
	}
	if run.Faults == 0 {
		run.Unchecked = append(run.Unchecked, fmt.Sprintf("%s before any fault; %s, or lower --chaos-interval", ended, remedy))
	}
	if run.Kills < cfg.Kills {
		run.Unchecked = append(run.Unchecked, fmt.Sprintf("%s after %d of its %d kills", ended, run.Kills, cfg.Kills))
	}
	run.Failure = errors.Join(run.Failure, printReport(io.MultiWriter(&run.report, c.OutOrStdout()), cluster, f.expectations, run.Ended, run.Unchecked...))
	return nil
}
