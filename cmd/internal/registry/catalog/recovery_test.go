package catalog

import (
	"math"
	"slices"
	"strings"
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

// record returns an Avro record with an optional field of each name.
func record(fields ...string) Definition {
	var list []string
	for _, name := range fields {
		list = append(list, `{"name":"`+name+`","type":"long","default":0}`)
	}
	return Definition{Text: `{"type":"record","name":"R","fields":[` + strings.Join(list, ",") + `]}`}
}

// lose makes a catalog skip as after a recovery at the given second.
func lose(t *testing.T, c *Catalog, second int64) *Catalog {
	records, _ := c.SkipAfterLoss(0, time.Unix(second, 0))
	commit(t, c, records, nil)
	commit(t, c, c.Batch(nil), nil)
	return c
}

func TestVersionNumbersStayDenseAfterALoss(t *testing.T) {
	c := lose(t, pipeline(t, record("a")), 100)
	second, third := register(t, c, record("a", "b"), false), register(t, c, record("a", "b", "c"), false)
	if second.Number != 2 || third.Number != 3 || second.ID <= lostIDsMax {
		t.Errorf("the versions are %d with ID %d, and %d", second.Number, second.ID, third.Number)
	}
}

func TestImportingALostSchemaKeepsTheLatest(t *testing.T) {
	for _, number := range []int{0, 3} {
		c := lose(t, pipeline(t, record("a")), 100)
		latest := register(t, c, record("a", "b", "c"), false)
		records, err := c.SetMode("s", Import, true)
		commit(t, c, records, err)

		_, records, err = c.Register("s", Registration{Definition: record("a", "b"), ID: 2, Version: number}, false)
		commit(t, c, records, err)
		imported, _ := c.Schema(2)
		if now, _ := c.Version("s", Latest, false); now.ID != latest.ID || !strings.Contains(imported.Text, `"b"`) {
			t.Errorf("version %d: the latest has the ID %d instead of %d, and ID 2 is %q", number, now.ID, latest.ID, imported.Text)
		}
	}
}

func TestAReferenceToAReusedNumberGetsAnotherGUID(t *testing.T) {
	user := Definition{Text: `{"type":"array","items":"R"}`, References: []Reference{{"R", "s", 1}}}
	add := func(c *Catalog, subject string) Version {
		v, records, err := c.Register(subject, Registration{Definition: user}, false)
		commit(t, c, records, err)
		return v
	}
	lost := add(pipeline(t, record("cents")), "user")

	c := lose(t, New(), 100)
	register(t, c, record("dollars"), false)
	v, again := add(c, "user"), add(c, "other")
	if v.GUID() == lost.GUID() || again.ID != v.ID || again.GUID() != v.GUID() {
		t.Errorf("the lost schema has %v, and the new one %v with ID %d, then %v with ID %d", lost.GUID(), v.GUID(), v.ID, again.GUID(), again.ID)
	}
}

func TestAReusedNumberWithAnOldIDCountsAsNew(t *testing.T) {
	user := Definition{Text: `{"type":"array","items":"R"}`, References: []Reference{{"R", "s", 2}}}
	add := func(c *Catalog, subject string, r Registration) Version {
		v, records, err := c.Register(subject, r, false)
		commit(t, c, records, err)
		return v
	}
	lost := add(pipeline(t, record("a"), record("a", "cents")), "user", Registration{Definition: user})

	c := pipeline(t, record("a"))
	shared := add(c, "other", Registration{Definition: record("a", "dollars")})
	register(t, lose(t, c, 100), record("a", "dollars"), false)
	if v := add(c, "user", Registration{Definition: user}); v.GUID() == lost.GUID() {
		t.Errorf("the GUID %v has a second meaning", v.GUID())
	}

	records, err := c.SetMode("s", Import, true)
	commit(t, c, records, err)
	add(c, "s", Registration{Definition: record("a", "cents"), ID: 3})
	if now, _ := c.Version("s", Latest, false); now.ID != shared.ID {
		t.Errorf("the latest has the ID %d instead of %d", now.ID, shared.ID)
	}
}
