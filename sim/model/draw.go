package model

import (
	"fmt"
	"slices"
)

// note appends "label=value" to the description of the current step.
func (t *T) note(label string, value any) { t.steps = fmt.Appendf(t.steps, ", %s=%v", label, value) }

// Range draws a number from lo to hi, inclusive. In a wide range it favours the bounds.
func Range[N ~int | ~int8 | ~int16 | ~int32 | ~int64](t *T, label string, lo, hi N) N {
	n := lo + N(t.Rand.Int64N(int64(hi-lo)+1))
	if hi-lo > 16 && t.Rand.IntN(8) == 0 {
		n = [...]N{lo, lo + 1, hi - 1, hi}[t.Rand.IntN(4)]
	}
	t.note(label, n)
	return n
}

// OneIn returns true with probability 1/n.
func (t *T) OneIn(n int, label string) bool {
	hit := t.Rand.IntN(n) == 0
	if hit {
		t.note(label, true)
	}
	return hit
}

// Pick returns a random element of the slice. The step's description shows the element if it is a string or a
// signed integer, and otherwise its index.
func Pick[V any](t *T, label string, from []V) V {
	i := t.Rand.IntN(len(from))
	switch v := any(from[i]).(type) {
	case string, int, int8, int16, int32, int64:
		t.note(label, v)
	default:
		t.note(label, fmt.Sprint("#", i))
	}
	return from[i]
}

// Subset returns a random subset of the given numbers, in random order. Its size is in the range [lo, hi].
func Subset(t *T, label string, lo, hi int, from ...int32) []int32 {
	list := slices.Clone(from)
	t.Rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	list = slices.Clip(list[:lo+t.Rand.IntN(hi-lo+1)])
	t.note(label, list)
	return list
}

// Spoil calls one of the flaws with probability 1/n, and reports whether it did. Each flaw makes a valid request
// invalid.
func (t *T) Spoil(n int, flaws ...func()) bool {
	if t.Rand.IntN(n) > 0 {
		return false
	}
	Pick(t, "flaw", flaws)()
	return true
}
