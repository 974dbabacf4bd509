package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/testkit/program"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/port"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/ui"
)

// programFlags holds the flags of `seedlog dev --chaos -- COMMAND`.
type programFlags struct {
	program.Config
	seeds               string
	firstSeed, lastSeed int
}

func (f *programFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.seeds, "seeds", "", "run COMMAND once for each seed of a `range`, such as 1-20")
	c.Flags().IntVar(&f.Kills, "kill-program", 0, "kill COMMAND with SIGKILL and start it again, this many `times` for each seed")
	c.Flags().DurationVar(&f.Timeout, "timeout", 10*time.Minute, "time limit of COMMAND for each seed")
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
		return refuseFlags(c, "needs --chaos and a command after --", "seeds", "kill-program", "timeout")
	case f.Kills < 0:
		return cli.Usagef("--kill-program must not be negative")
	case f.Timeout <= 0:
		return cli.Usagef("--timeout must be positive")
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

// runProgram tests the command on each seed, and then prints how to replay the seeds that failed.
func (f *DevFlags) runProgram(c *cobra.Command) error {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores the signal
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(c.Context(), signals...)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed output must not end this process before it cleans up
	var failed []int
	defer func() {
		for _, seed := range failed {
			fmt.Fprintf(c.OutOrStdout(), "replay: %s\n", replayLine(os.Args, len(f.chaos.program.Command), seed))
		}
	}()
	first, last := f.chaos.program.firstSeed, f.chaos.program.lastSeed
	for i := 0; i <= last-first; i++ {
		seed := first + i
		result, err := f.runSeed(ctx, c, seed)
		if ctx.Err() != nil {
			return cli.ErrInterrupted
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		verdict := fmt.Sprintf("passed (faults: %d)", result.Faults)
		if result.Failure != nil {
			failed, verdict = append(failed, seed), "FAILED: "+strings.ReplaceAll(result.Failure.Error(), "\n", "; ")
		}
		if _, err := fmt.Fprintf(c.OutOrStdout(), "seed %d: %s\n", seed, verdict); err != nil {
			return err
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("failed seeds: %d of %d", len(failed), last-first+1)
	}
	return nil
}

// runSeed tests the command on a new cluster. The error is a failure of the cluster, not of the program.
func (f *DevFlags) runSeed(ctx context.Context, c *cobra.Command, seed int) (result program.Result, err error) {
	run := *f
	run.chaos.config.Seed, run.http = seed, ""
	if c.Flags().Changed("ui") {
		run.chaos.config.Timeline = new(timeline.Timeline)
	} else {
		run.ui = ""
	}
	// Kafka's 50 partitions for each internal topic would only slow a run down.
	run.set = append([]string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"}, f.set...)
	if !c.Flags().Changed("data-dir") {
		if run.Dir, err = os.MkdirTemp("", "seedlog-dev-"); err != nil {
			return result, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(run.Dir)) }()
	} else if entries, _ := os.ReadDir(run.Dir); len(entries) > 0 || run.Dir == "" { // Prepare reports an unusable directory
		return result, cli.Usagef("--data-dir %q must be new or empty, because a command runs against a new cluster", run.Dir)
	}
	if !c.Flags().Changed("port") {
		if run.Port, err = port.Free(2 * f.Nodes); err != nil {
			return result, err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return result, err
	}
	nodes, err := run.Prepare(self)
	if err != nil {
		return result, err
	}
	result.Failure = errors.New("the cluster did not start")
	err = run.withChaosCluster(ctx, nodes, func(ctx context.Context, cluster *testcluster.Cluster) (err error) {
		stderr := &syncPrinter{w: c.ErrOrStderr()}
		if err = run.announce(ctx, c, stderr, nodes, kgo.Dialer(cluster.DialUnobserved)); err == nil {
			defer run.startConsole(c, stderr, nodes, ui.Config{Timeline: run.chaos.config.Timeline, Dial: cluster.DialUnobserved})()
			result, err = run.chaos.testProgram(ctx, c, cluster, nodes)
		}
		return err
	})
	return result, err
}

// testProgram runs the command and prints the report. Findings count as a failure of the program.
func (f *chaosFlags) testProgram(ctx context.Context, c *cobra.Command, cluster *testcluster.Cluster, nodes []*devNode) (program.Result, error) {
	cfg := f.program.Config
	cfg.Chaos = f.config
	for _, n := range nodes {
		cfg.Brokers = append(cfg.Brokers, n.Broker)
	}
	result, err := program.Run(ctx, cluster, cfg)
	if err != nil || ctx.Err() != nil {
		return result, err
	}
	var unchecked []string
	if result.Faults == 0 {
		unchecked = append(unchecked, "the program ended before any fault; let it run longer, or lower --chaos-interval")
	}
	if result.Kills < cfg.Kills {
		unchecked = append(unchecked, fmt.Sprintf("the program ended after %d of its %d kills", result.Kills, cfg.Kills))
	}
	result.Failure = errors.Join(result.Failure, f.printReport(c.OutOrStdout(), cluster, time.Now(), unchecked...))
	return result, nil
}

// plainWord matches the arguments that a shell takes literally.
var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// replayLine returns a shell command that repeats this process's arguments for one seed, on a temporary
// cluster. The last commandWords arguments are the program's. It leaves out the registry's URL, which may have a password.
func replayLine(args []string, commandWords, seed int) string {
	dash := len(args) - commandWords - 1
	var words []string
	for i := 0; i < dash; i++ {
		name, _, hasValue := strings.Cut(args[i], "=")
		if name != "--seed" && name != "--seeds" && name != "--data-dir" && name != "--schema-registry" {
			words = append(words, args[i])
		} else if !hasValue {
			i++
		}
	}
	words = slices.Concat(words, []string{"--seed", strconv.Itoa(seed)}, args[dash:])
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
