package meta

import (
	"fmt"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func TestSinceYieldsTheCreatedAndDeletedNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names, e := orderedMap[string, *Topic](), new(edit)
		for i := range rapid.IntRange(0, 4*chunkMax).Draw(t, "topics") {
			setKey(e, &names, fmt.Sprintf("t%04d", 2*i), nil)
		}
		old, want := names, map[string]bool{}
		e = new(edit)
		for _, i := range rapid.SliceOf(rapid.IntRange(0, 8*chunkMax)).Draw(t, "changes") {
			name, exists := fmt.Sprintf("t%04d", i), rapid.Bool().Draw(t, "exists")
			if exists {
				setKey(e, &names, name, nil)
			} else {
				deleteKey(e, &names, name)
			}
			want[name] = exists
			if _, existed := lookup(&old, name); existed == exists {
				delete(want, name)
			}
		}
		if diff := cmp.Diff(want, maps.Collect(TopicSet{names.chunks}.Since(TopicSet{old.chunks}))); diff != "" {
			t.Fatal(diff)
		}
	})
}
