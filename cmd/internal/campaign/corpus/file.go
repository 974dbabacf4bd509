package corpus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"seedlog/scenarios"
	"seedlog/sim/guard"
)

// format is the version of the file. A file of another version is ignored and replaced.
const format = 1

// maxInherited limits how many runs a new corpus takes over from the corpus of an earlier build; see [Open].
const maxInherited = 2000

var errFormat = errors.New("it has another format")

// Read reads a corpus file.
func Read(path string) (*Corpus, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := new(Corpus)
	err = json.Unmarshal(content, c)
	switch {
	case c.Format > 0 && c.Format != format:
		err = errFormat
	case err == nil && (c.Format == 0 || len(c.Outcomes) != 2*len(c.Sites)):
		err = errors.New("it is not a corpus")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w", path, err)
	}
	return c, nil
}

// Open returns the corpus of a build from a file, or a new one if there is no file yet.
//
// A seed produces the same run only within one build. So if the file is from another build, its coverage
// counts are discarded. Its runs that took rare branches are still likely to be unusual, so they are kept to
// be run again.
func Open(path, build string, sites []guard.Site) (*Corpus, error) {
	old, err := Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, errFormat):
		return New(build, sites), nil
	case err != nil:
		return nil, err
	case old.Build == build && len(old.Sites) == len(sites):
		return old, nil
	}
	c, seen := New(build, sites), make(map[scenarios.Replay]bool)
	for _, run := range append(old.rareRuns(), old.Inherited...) {
		if !seen[run] && run.Validate() == nil && len(c.Inherited) < maxInherited {
			seen[run], c.Inherited = true, append(c.Inherited, run)
		}
	}
	return c, nil
}

// rareRuns lists, for each branch outcome that few runs have reached, a run that reached it. The rarest
// outcome comes first.
func (c *Corpus) rareRuns() (runs []scenarios.Replay) {
	for _, o := range slices.SortedStableFunc(slices.Values(c.Outcomes), func(a, b Outcome) int { return a.Runs - b.Runs }) {
		if c.isRare(o) {
			runs = append(runs, o.Point.Run)
		}
	}
	return runs
}
