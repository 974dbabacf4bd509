package catalog

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// recovered returns a catalog whose copy ended with the given ID, after it has skipped IDs.
func recovered(highestID int, now time.Time) *Catalog {
	c := New()
	c.highestID = highestID
	records, _ := c.SkipIDs(0, now)
	for _, r := range records {
		_ = c.Apply(r, Origin{}) // the callers check the effect
	}
	return c
}

func TestRecoveriesWithinADayShareNoID(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.UnixMilli(rapid.Int64Range(1.7e12, 4e12).Draw(t, "now"))
		oldest, used := rapid.IntRange(0, 2e9).Draw(t, "oldest"), map[int]bool{}
		for range 4 {
			copyEnd := oldest + rapid.IntRange(0, 1000).Draw(t, "later copy")
			c := recovered(copyEnd, now)
			for range rapid.IntRange(1, 300).Draw(t, "schemas") { // as fast as the catalog allows
				now = now.Add(c.IDDelay(now))
				c.highestID++
				if id := c.highestID; used[id] || id <= copyEnd+1_000_000 {
					t.Fatalf("a copy that ends with %d gives out %d", copyEnd, id)
				}
				used[c.highestID] = true
			}
			now = now.Add(time.Duration(rapid.IntRange(20, 6*3600*1000).Draw(t, "pause")) * time.Millisecond)
		}
	})
}

func TestIDsLastForHundredsOfRecoveries(t *testing.T) {
	now, highest := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), 0
	for i := range 300 {
		next := recovered(highest, now.AddDate(0, 0, i)).HighestID()
		if next < highest+1000 || next > math.MaxInt32-1000 {
			t.Fatalf("recovery %d moves from %d to %d", i, highest, next)
		}
		highest = next
	}
}

func TestALostSchemaIsRememberedUnlessItsReferenceIsLost(t *testing.T) {
	before, after := New(), New()
	kept := Version{Subject: "a", Number: 1, ID: 1, Definition: Definition{Text: "kept"}}
	after.put(kept, false)
	before.put(kept, false)
	before.put(Version{Subject: "a", Number: 2, ID: 2, Definition: Definition{Text: "lost", References: []Reference{{"A", "a", 1}}}}, false)
	before.put(Version{Subject: "b", Number: 1, ID: 3, Definition: Definition{Text: "orphan", References: []Reference{{"A", "a", 2}}}}, false)
	if lost := after.Remember(before); !slices.Equal(lost, []int{2, 3}) {
		t.Errorf("the lost IDs are %v", lost)
	}
	for id, want := range map[int]string{1: "kept", 2: "lost", 3: ""} {
		if d, _ := after.Schema(id); d.Text != want {
			t.Errorf("ID %d is %q, want %q", id, d.Text, want)
		}
	}
}
