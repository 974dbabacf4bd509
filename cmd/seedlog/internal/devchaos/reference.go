package devchaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/testkit/audit/reference"
	"seedlog/cmd/internal/testkit/program"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/seedlog/internal/cli"
)

// referenceFlags holds --expect-same and the flags that go with it.
type referenceFlags struct {
	texts, ignored   []string
	specs            []reference.Spec
	loadFrom, saveTo string
	// unchecked holds the doubts about the reference, which each seed repeats.
	unchecked []string
}

func (f *referenceFlags) register(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.texts, "expect-same", nil, "expect the same records in the topic `OUT` as in runs without faults; may be repeated;\n"+
		"in full OUT[@ID][,DEAD-LETTERS...][:at-least-once|:exactly-once|:last-value[:by=FIELD,...]]")
	c.Flags().StringArrayVar(&f.ignored, "ignore-field", nil,
		"a `field` that --expect-same leaves out: json=PATH, key-json=PATH, key or value; may be repeated")
	c.Flags().StringVar(&f.saveTo, "save-reference", "", "write the records of the runs without faults to this `file`, as JSON")
	c.Flags().StringVar(&f.loadFrom, "reference", "", "compare with this `file` of --save-reference, in place of the runs without faults")
}

func (f *referenceFlags) parse() error {
	if len(f.ignored) > 0 && len(f.texts) == 0 {
		return cli.Usagef("--ignore-field needs --expect-same")
	}
	if _, err := reference.Parse("any", f.ignored); err != nil {
		return cli.Usagef("--ignore-field: %v", err)
	}

	for _, text := range f.texts {
		spec, err := reference.Parse(text, f.ignored)
		if err != nil {
			return cli.Usagef("--expect-same %q: %v", text, err)
		}
		f.specs = append(f.specs, spec)
	}
	return nil
}

// recordReferences runs the program twice without faults, and gives the seeds what the two runs agree on.
func (s *scheduler) recordReferences(ctx context.Context) error {
	runs, err := s.runWithoutFaults(ctx)
	if err != nil {
		return err
	}

	f := &s.flags.program
	unchecked := slices.Concat(runs[0].Unfinished, runs[1].Unfinished)
	slices.Sort(unchecked)
	saved := reference.Saved{InputCommand: f.input, Pause: max(runs[0].Pause, runs[1].Pause), Unchecked: slices.Compact(unchecked)}
	for i, spec := range f.same.specs {
		ref, err := reference.New(spec, runs[0].recorded[i], runs[1].recorded[i])
		if err != nil {
			return err
		}
		saved.References = append(saved.References, ref)
	}
	f.useReference(saved)
	return s.saveReference(saved)
}

func (f *programFlags) useReference(saved reference.Saved) {
	f.References = saved.References
	f.Pause = saved.Pause
	for _, what := range saved.Unchecked {
		f.same.unchecked = append(f.same.unchecked, "in the reference runs, "+what)
	}
}

// runWithoutFaults starts the second run when the first has ended, or has shown that they can run side by side. In
// either case it starts later, so that a field with the time differs.
func (s *scheduler) runWithoutFaults(ctx context.Context) (runs [2]*seedRun, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The runs get seeds of their own, because a program may derive its port or its database from the seed.
	for i := range runs {
		runs[i] = s.newRun(s.flags.program.lastSeed + 1 + i)
		runs[i].reference = i + 1
	}
	inspected := make(chan string, 1)
	runs[0].inspected = inspected
	first := runs[0].begin(ctx, s.host)

	select {
	case shared := <-inspected:
		if s.probing {
			s.probing = false
			s.widen(shared)
		}
		if s.width == 1 || (shared != "" && !s.c.Flags().Changed("parallel")) {
			<-first
		}
	case <-first:
	}

	runs[1].err = runs[1].spool()
	second := runs[1].begin(ctx, s.host)

	<-first
	if err := runs[0].referenceFailure(); err != nil {
		cancel()
		<-second
		return runs, errors.Join(err, runs[1].unspool(io.Discard, io.Discard))
	}
	<-second
	return runs, errors.Join(runs[1].unspool(s.c.OutOrStdout(), s.c.ErrOrStderr()), runs[1].referenceFailure())
}

// referenceFailure returns why a run without faults cannot serve as a reference.
func (r *seedRun) referenceFailure() error {
	switch {
	case r.err != nil:
		return r.err
	case r.Failure != nil:
		return fmt.Errorf("reference run %d, which has no faults, failed: %w", r.reference, r.Failure)
	}
	return nil
}

// withoutFaults turns the config of a seed into that of a reference run. What the program does wrong is left to the seeds.
func (r *seedRun) withoutFaults(cfg program.Config) program.Config {
	cfg.Faults = nil
	cfg.Kills = 0
	cfg.Checked = false
	cfg.AnyShutdownCode = true
	cfg.Trickle = r.reference == 2
	cfg.Recorded = r.flags.program.same.specs

	// The other expectations would make the run wait for outputs that it does not record. Their inputs must still exist.
	for _, e := range cfg.Expectations {
		cfg.InputTopics = append(slices.Clip(cfg.InputTopics), e.Input)
	}
	cfg.Expectations = nil
	return cfg
}

// record reads the outputs of a reference run whose program has ended. The error is a failure of the program.
func (r *seedRun) record(cluster *testcluster.Cluster) error {
	cluster.AwaitClients(r.Ended)
	evidence := cluster.Audit().Evidence()
	if r.flags.program.input != "" && evidence.Fetched > 0 && !evidence.FetchedAll() {
		return fmt.Errorf("the program has not read all of its input: %v; if it starts at the end of a topic, name that topic with --input-topic, "+
			"and if it only needs more time, raise --wait", evidence)
	}

	for _, spec := range r.flags.program.same.specs {
		run, err := cluster.Audit().Record(spec)
		if err != nil {
			return err
		}
		r.recorded = append(r.recorded, run)
	}

	for _, what := range r.Unchecked {
		r.c.PrintErrf("reference run %d: not checked: %s\n", r.reference, what)
	}
	r.c.PrintErrf("reference run %d: %v\n", r.reference, evidence)
	return nil
}
