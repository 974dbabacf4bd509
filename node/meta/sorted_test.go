package meta

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// An edit begins from any earlier version, because the controller drops the images of changes that it only tries.
func TestEditsLeaveEarlierVersionsOfAMapUnchanged(t *testing.T) {
	type version struct {
		m     sorted[int, int]
		model map[int]int
	}
	rapid.Check(t, func(t *rapid.T) {
		versions := []version{{orderedMap[int, int](), map[int]int{}}}
		for step := range rapid.IntRange(1, 12).Draw(t, "edits") {
			v := versions[step-rapid.IntRange(0, step).Draw(t, "age")]
			v.model = maps.Clone(v.model)
			e := new(edit)
			for run := range rapid.IntRange(1, 4).Draw(t, "runs") {
				first, stride := rapid.IntRange(0, 3*chunkMax).Draw(t, "first"), rapid.IntRange(1, 3).Draw(t, "stride")
				deletes := rapid.IntRange(0, 2).Draw(t, "kind") == 0
				for i := range rapid.IntRange(1, 2*chunkMax).Draw(t, "keys") {
					if k := first + i*stride; deletes {
						deleteKey(e, &v.m, k)
						delete(v.model, k)
					} else {
						setKey(e, &v.m, k, 10*step+run)
						v.model[k] = 10*step + run
					}
				}
			}
			versions = append(versions, v)
		}

		for i, v := range versions {
			var keys []int
			for k, value := range entries(&v.m) {
				if got, ok := lookup(&v.m, k); !ok || got != value || value != v.model[k] {
					t.Fatalf("version %d, key %d: visited %d, looked up %d (%v), want %d", i, k, value, got, ok, v.model[k])
				}
				keys = append(keys, k)
			}
			if want := slices.Sorted(maps.Keys(v.model)); !slices.Equal(keys, want) || v.m.size != len(want) {
				t.Fatalf("version %d has the size %d and the keys %v, want %v", i, v.m.size, keys, want)
			}
		}
	})
}
