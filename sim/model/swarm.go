package model

import (
	"maps"
	"slices"
)

// Enabled reports whether the case uses the named operation. Each case switches a random subset of its operations
// off, and the answer for a name never changes within a case. Some states are reached only if an operation that
// would undo them never runs (Groce et al., "Swarm Testing", ISSTA 2012).
func (t *T) Enabled(operation string) bool {
	if t.enabled == nil {
		t.enabled = map[string]bool{}
		t.offPercent = [...]int{0, 10, 25, 50}[t.Rand.IntN(4)]
	}
	on, drawn := t.enabled[operation]
	if !drawn {
		on = t.Rand.IntN(100) >= t.offPercent
		t.enabled[operation] = on
		if !on {
			t.note("off", operation)
		}
	}
	return on
}

// Sometimes is like [T.OneIn], but always returns false if the case has switched the operation off.
func (t *T) Sometimes(n int, operation string) bool {
	return t.Enabled(operation) && t.OneIn(n, operation)
}

// Action is a kind of step that [T.Repeat] can choose in a model-based test.
type Action struct {
	// Weight is the action's usual frequency, relative to the other actions.
	Weight int
	Do     func()
}

// Repeat runs n randomly chosen actions, and calls check, if not nil, after each. It leaves out the actions that
// are not [T.Enabled], unless that would leave none. Each call of Repeat also scales the weights by random factors,
// because some states are reached only when an action is unusually rare or frequent.
func (t *T) Repeat(n int, actions map[string]Action, check func()) {
	all := slices.Sorted(maps.Keys(actions))
	used := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !t.Enabled(name) })
	if len(used) == 0 {
		used = all
	}
	var names []string
	for _, name := range used {
		for range actions[name].Weight * [...]int{1, 4, 4, 12}[t.Rand.IntN(4)] {
			names = append(names, name)
		}
	}
	for range n {
		name := names[t.Rand.IntN(len(names))]
		t.Logf("%s", name)
		actions[name].Do()
		if check != nil {
			check()
		}
	}
}
