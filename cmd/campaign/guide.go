package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"seedlog/cmd/internal/campaign/corpus"
	"seedlog/cmd/internal/campaign/results"
	"seedlog/scenarios"
	"seedlog/sim/guard"
)

// saveCorpusEvery is the interval between saves of the corpus. It is longer than saveEvery, the interval for
// results, because the corpus file is large, and losing its newest entries is harmless.
const saveCorpusEvery = time.Minute

// guide holds the corpus of a coverage-guided campaign (the runs worth varying, as in a fuzzer), and the path
// of the file that the corpus is saved in.
type guide struct {
	*corpus.Corpus
	path  string // "" if the corpus is not saved
	saved time.Time
}

// newGuide checks that the executable with coverage counters behaves like the running one, and starts an empty
// corpus.
func newGuide(b *build, plan results.Plan) (*guide, error) {
	probe, _ := plan.Run(0)
	if err := b.checkSameTrace(probe); err != nil {
		return nil, err
	}
	sites, err := b.sites(plan.Mutant)
	if err != nil {
		return nil, err
	}
	id, err := fileHash(b.worker(plan.Mutant).binary)
	if err != nil {
		return nil, err
	}
	return &guide{Corpus: corpus.New(id+plan.Mutant, sites)}, nil
}

// load replaces the corpus with the one in a file.
func (g *guide) load(path string) error {
	kept, err := corpus.Open(path, g.Build, g.Sites)
	if err != nil {
		return fmt.Errorf("%w; name another -corpus, or remove a damaged one", err)
	}
	if kept.Runs == 0 && len(kept.Inherited) > 0 {
		fmt.Fprintf(os.Stderr, "note: %s is from another build; its counts are discarded, and %d rare runs are kept\n", path, len(kept.Inherited))
	}
	g.Corpus, g.path = kept, path
	return nil
}

// save writes the file if saveCorpusEvery has passed, or if atEnd is set.
func (g *guide) save(atEnd bool) error {
	if g == nil || g.path == "" || !atEnd && time.Since(g.saved) < saveCorpusEvery {
		return nil
	}
	g.saved = time.Now()
	return results.WriteJSON(g.path, g.Corpus)
}

// checkSameTrace checks that a run has the same trace in the running executable and in b.shared, the
// instrumented executable that the workers use.
func (b *build) checkSameTrace(run scenarios.Replay) error {
	if b.shared == b.self {
		return nil
	}
	run.Mutant = ""
	plain, counting := workerOf(b.self), b.worker("")
	defer plain.close()
	defer counting.close()
	want, err := plain.send(request{Run: run})
	if err != nil {
		return err
	}
	got, err := counting.send(request{Run: run, Guards: true})
	if err == nil && got.Trace != want.Trace {
		err = fmt.Errorf("seed %d of %s has a different trace when compiled from the source tree; rebuild this command", run.Seed, run.Scenario)
	}
	return err
}

// sites lists the branches that have coverage counters, in the executable that runs the named mutant (a
// deliberate bug).
func (b *build) sites(mutantName string) ([]guard.Site, error) {
	w := b.worker(mutantName)
	defer w.close()
	o, err := w.send(request{Sites: true})
	if err != nil {
		return nil, err
	}
	if len(o.Sites) == 0 {
		return nil, errors.New("the worker has no branch counters\n" + o.Report)
	}
	return o.Sites, nil
}
