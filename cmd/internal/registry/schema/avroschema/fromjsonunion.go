package avroschema

import (
	"errors"
	"slices"
)

// union reads a value as a wrapper only if it fits no branch as it is, because ToJSON writes no wrappers.
func (e *encoder) union(s *shape, v any, at *path) error {
	err := e.bare(s, v, at)
	wrapper, _ := v.(object)
	if err == nil || e.inDefault || len(wrapper) != 1 {
		return err
	}
	label := sortedKeys(wrapper)[0]
	i := s.branchNamed(label)
	if i < 0 {
		return err
	}
	e.liberties++
	e.long(i)
	return e.value(s.branches[i], wrapper[label], at)
}

// branchNamed also finds a branch by a simple name that no other has. It returns -1 if there is none.
func (s *shape) branchNamed(label string) int {
	if i, ok := s.index[label]; ok {
		return i
	}
	named := func(branch *shape) bool { return simpleName(branch.label()) == label }
	i := slices.IndexFunc(s.branches, named)
	if slices.ContainsFunc(s.branches[i+1:], named) {
		return -1
	}
	return i
}

// bare takes the first branch that holds the value exactly, or else the first that fits. For a default, the
// specification demands the first that fits.
func (e *encoder) bare(s *shape, v any, at *path) error {
	start := len(e.out)
	liberties := e.liberties
	var fitting []byte
	var failures []error
	for i, branch := range s.branches {
		e.long(i)
		err := e.value(branch, v, at)
		switch {
		case e.exhausted != nil:
			return e.exhausted
		case err == nil && (e.liberties == liberties || e.inDefault):
			return nil
		case err == nil && fitting == nil:
			fitting = slices.Clone(e.out[start:])
			e.steps += len(fitting) / bytesPerStep
		case err != nil && branch.kind != "null":
			failures = append(failures, err)
		}
		e.out = e.out[:start]
		e.liberties = liberties
	}
	if fitting == nil {
		return bestReason(failures, v, at)
	}
	e.out = append(e.out, fitting...)
	e.liberties++
	return nil
}

// bestReason returns the failure of the only branch besides null, or of the branch that got furthest into the value.
func bestReason(failures []error, v any, at *path) error {
	if len(failures) == 1 {
		return failures[0]
	}
	best := at.errorf("no type of the union fits the value, which is %s", describe(v))
	depth := at.depth()
	for _, err := range failures {
		if failure, ok := errors.AsType[*pathError](err); ok && failure.at.depth() > depth {
			best = err
			depth = failure.at.depth()
		}
	}
	return best
}
