package mutantswitch

import "cmp"

// Site is the place of a mutant that was drawn mechanically. It counts how often the mutant makes a difference, even
// while the mutant is off. One run of the unmodified code therefore shows all the mutants that could change that run.
type Site struct {
	name        string
	on          bool
	entered     bool
	differences int
}

var sites []*Site

// NewSite registers a drawn mutant.
func NewSite(name string) *Site {
	s := &Site{name: name, on: name == active}
	sites = append(sites, s)
	Register(name)
	return s
}

// Enter records a call of the function that contains the site.
func (s *Site) Enter() { s.entered = true }

// Choose returns the mutant's value of a condition if the mutant is active, and otherwise the original value.
func (s *Site) Choose(original, mutated bool) bool {
	if original == mutated {
		return original
	}
	s.differences++
	if !s.on {
		return original
	}
	ran = true
	return mutated
}

// Compare evaluates one of the operators <, <=, > and >=. The mutant gives the opposite result for equal operands.
func Compare[T cmp.Ordered](s *Site, a T, operator string, b T) bool {
	switch {
	case a == b:
		inclusive := len(operator) == len("<=")
		return s.Choose(inclusive, !inclusive)
	case operator[0] == '<':
		return a < b
	}
	return a > b
}

// TakeSites returns the drawn mutants whose functions have run since the last call, each with its number of differences.
func TakeSites() map[string]int {
	reached := make(map[string]int)
	for _, s := range sites {
		if s.entered || s.differences > 0 {
			reached[s.name] = s.differences
		}
		s.entered = false
		s.differences = 0
	}
	return reached
}
