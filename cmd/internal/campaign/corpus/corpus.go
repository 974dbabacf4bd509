// Package corpus uses code coverage to choose which simulation runs to try next.
//
// An outcome is one result, true or false, of one condition in the broker's code. A [Corpus] counts the runs
// that reach each outcome, and keeps one of them. From the runs that reached rare outcomes it derives new
// runs, called branches. A branch repeats its parent run up to some time, and then makes other random choices.
package corpus

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/scenarios"
	"seedlog/sim/guard"
)

const (
	// An outcome is rare if at most one run in rareOdds reaches it.
	rareOdds = 20
	// guardWeight is how many times more likely the search is to branch at a guard, such as an error or epoch
	// check, than at an equally rare ordinary condition.
	guardWeight = 4
	// One in every branchOdds runs is a branch, and the others use fresh seeds. A branch keeps its parent's
	// settings, so only a fresh seed can try new settings.
	branchOdds  = 3
	maxBranches = 8
	// Outcomes of one run that are less than samePoint apart count as one point to branch from.
	samePoint = 100 * time.Millisecond
)

// Corpus is the state of a guided search. It is not safe for concurrent use.
type Corpus struct {
	Format int `json:"format"`
	// Build identifies the code that Sites and Outcomes belong to.
	Build    string       `json:"build"`
	Sites    []guard.Site `json:"sites"`
	Outcomes []Outcome    `json:"outcomes"` // indexed by guard.Outcome
	// Runs counts the runs that were added, and Turns the calls of Next.
	Runs  int    `json:"runs"`
	Turns uint64 `json:"turns"`
	// Inherited lists runs that reached rare outcomes in an earlier build. Each is tried once.
	Inherited []scenarios.Replay `json:"inherited,omitempty"`
}

// Outcome holds the statistics of one result, true or false, of a condition in the code.
type Outcome struct {
	// Runs counts the runs that reached the outcome. For a branched run, only the part after its last branch
	// counts.
	Runs int `json:"runs,omitempty"`
	// Tries counts the branches that were started from Point.
	Tries int    `json:"tries,omitempty"`
	Point *Point `json:"point,omitempty"`
}

// Point is a moment in a successful run, from which branches can start.
type Point struct {
	Run  scenarios.Replay `json:"run"`
	At   time.Duration    `json:"at_ns"`
	Node string           `json:"node"`
}

// New returns an empty corpus.
func New(build string, sites []guard.Site) *Corpus {
	return &Corpus{Format: format, Build: build, Sites: sites, Outcomes: make([]Outcome, 2*len(sites))}
}

// Add counts the outcomes that a run reached. Only a successful run is kept to branch from, since branches of
// a failed run would repeat its failure.
func (c *Corpus) Add(run scenarios.Replay, hits guard.Hits, passed bool) {
	c.Runs++
	rng := rand.New(rand.NewPCG(run.Seed, uint64(c.Runs)))
	depth, last := lastBranch(run)
	for i, id := range hits.Outcomes {
		o := &c.Outcomes[id]
		if depth > 0 && hits.At[i] <= last && o.Runs > 0 {
			continue // already counted for the parent run
		}
		// Each run that reaches an outcome is equally likely to be the one that is kept.
		if o.Runs++; passed && depth < maxBranches && (o.Point == nil || rng.IntN(o.Runs) == 0) {
			o.Point = &Point{run, hits.At[i], hits.Nodes[i]}
		}
	}
}

// Next proposes a run, or returns false if the caller should use a fresh seed. The proposal is based on a kept
// run for which wanted(run) is true. Parallel searches should pass different salts, so that they get different
// runs.
func (c *Corpus) Next(salt uint64, wanted func(scenarios.Replay) bool) (scenarios.Replay, bool) {
	if c.Turns++; c.Turns%branchOdds != 0 {
		return scenarios.Replay{}, false
	}
	// An inherited run for which wanted(run) is false stays in the corpus, for a later campaign that includes its
	// scenario.
	if i := slices.IndexFunc(c.Inherited, wanted); i >= 0 {
		run := c.Inherited[i]
		c.Inherited = slices.Delete(c.Inherited, i, i+1)
		return run, true
	}
	rng := rand.New(rand.NewPCG(salt, c.Turns))
	p := c.choose(rng, wanted)
	if p == nil {
		return scenarios.Replay{}, false
	}
	for i, o := range c.Outcomes {
		if o.Point != nil && o.Point.Run == p.Run && (o.Point.At-p.At).Abs() < samePoint {
			c.Outcomes[i].Tries++
		}
	}
	return p.branch(rng), true
}

// choose picks the point of a rare outcome at random. It favors outcomes with few runs and few tries.
func (c *Corpus) choose(rng *rand.Rand, wanted func(scenarios.Replay) bool) (chosen *Point) {
	total := 0.0
	for id, o := range c.Outcomes {
		if !c.isRare(o) || !wanted(o.Point.Run) {
			continue
		}
		n := float64(o.Runs + o.Tries)
		weight := 1 / (n * n)
		if c.Sites[guard.Outcome(id).Site()].Kind != guard.Plain {
			weight *= guardWeight
		}
		if total += weight; rng.Float64()*total <= weight {
			chosen = o.Point
		}
	}
	return chosen
}

func (c *Corpus) isRare(o Outcome) bool { return o.Point != nil && o.Runs*rareOdds <= c.Runs }

// branch returns a run that repeats p.Run until p.At, and then makes other random choices. Sometimes it
// diverges up to a second earlier.
func (p *Point) branch(rng *rand.Rand) scenarios.Replay {
	at := p.At
	if rng.IntN(3) == 0 {
		at -= time.Millisecond << rng.IntN(11)
	}
	run := p.Run
	_, last := lastBranch(run)
	run.Branches = run.Branches.Add(scenarios.Branch{At: max(at, last), Salt: uint64(rng.Uint32()), Node: p.Node})
	return run
}

// lastBranch returns the number of a run's branches and the time of the last.
func lastBranch(run scenarios.Replay) (n int, at time.Duration) {
	list, _ := run.Branches.List()
	if len(list) == 0 {
		return 0, 0
	}
	return len(list), list[len(list)-1].At
}
