package catalog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// view is all that the API shows of a Catalog.
type view struct {
	Versions  map[string][]Version
	Configs   map[string]Config
	Modes     map[string]Mode
	Schemas   map[int]Definition
	HighestID int
}

var testSubjects = []string{"a", "b", "ä/<\u2028>"}

func viewOf(c *Catalog) view {
	v := view{map[string][]Version{}, map[string]Config{}, map[string]Mode{}, map[int]Definition{}, c.HighestID()}
	for _, subject := range append(slices.Clone(testSubjects), "") {
		v.Versions[subject], _ = c.Versions(subject, true)
		v.Configs[subject], v.Modes[subject] = c.EffectiveConfig(subject), c.EffectiveMode(subject)
	}
	for id := range c.HighestID() + 1 {
		if d, err := c.Schema(id); err == nil {
			v.Schemas[id] = d
		}
	}
	return v
}

func replay(t interface{ Fatal(...any) }, log []Record) *Catalog {
	c := New()
	for _, r := range log {
		if err := c.Apply(r, Origin{Foreign: true}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// compacted cleans the records before `dirty` as Kafka does: it removes those whose key has a later record before
// `dirty`, and perhaps the tombstones that remain.
func compacted(log []Record, dirty int, dropTombstones bool) (kept []Record) {
	for i, r := range log {
		superseded := i < dirty && slices.ContainsFunc(log[i+1:dirty], func(later Record) bool { return string(later.Key) == string(r.Key) })
		if !superseded && (i >= dirty || r.Value != nil || !dropTombstones) {
			kept = append(kept, r)
		}
	}
	return kept
}

// randomDecision draws a request, and returns the records of its decision.
func randomDecision(t *rapid.T, c *Catalog) (records []Record, err error) {
	subject := rapid.SampledFrom(testSubjects).Draw(t, "subject")
	number := rapid.IntRange(1, 4).Draw(t, "number")
	flag := rapid.Bool().Draw(t, "flag")
	scope := rapid.SampledFrom([]string{subject, subject, ""}).Draw(t, "scope")
	r := Registration{Definition: Definition{Text: fmt.Sprintf(`{"type":"record","name":"r","fields":[{"name":"f%d","type":"int","default":0}]}`, number)}}
	switch rapid.IntRange(0, 10).Draw(t, "request") {
	case 0:
		r.ID, r.Version = c.HighestID()+number, rapid.IntRange(0, 4).Draw(t, "version")
	case 1:
		referenced := rapid.SampledFrom(testSubjects).Draw(t, "referenced")
		r.Definition = Definition{Text: `{"type":"array","items":"r"}`, References: []Reference{{"r", referenced, number}}}
	case 2, 3:
		_, records, err = c.DeleteVersion(subject, number, flag)
		return records, err
	case 4, 5:
		_, records, err = c.DeleteSubject(subject, flag)
		return records, err
	case 6:
		_, records, err = c.SetConfig(scope, Options{"compatibility": encode(rapid.SampledFrom(Levels()).Draw(t, "level"))})
		return records, err
	case 7:
		return c.SetMode(scope, rapid.SampledFrom([]Mode{ReadWrite, ReadWrite, ReadOnly, Import}).Draw(t, "mode"), flag)
	}
	_, records, err = c.Register(subject, r, flag)
	return records, err
}

// The topic begins with a record of an old Karapace, whose keys have another order of fields.
func TestEveryCompactedTopicGivesTheSameCatalog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := []Record{{
			[]byte(`{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"}`),
			[]byte(`{"subject":"a","version":1,"id":1,"schema":"\"int\"","deleted":true}`),
		}}
		c := replay(t, log)
		meanings := viewOf(c).Schemas
		t.Repeat(map[string]func(*rapid.T){"request": func(t *rapid.T) {
			records, err := randomDecision(t, c)
			if _, refused := errors.AsType[*Error](err); err != nil && !refused {
				t.Fatal(err)
			}
			if len(records) > 0 {
				records = c.Batch(records)
			}
			for _, r := range records {
				log = append(log, r)
				if err := c.Apply(r, Origin{Foreign: true}); err != nil {
					t.Fatal(err)
				}
			}
			now := viewOf(c)
			for id, d := range now.Schemas {
				if before, known := meanings[id]; known && !cmp.Equal(before, d) {
					t.Fatalf("the ID %d was %v and is now %v", id, before, d)
				}
				for _, r := range d.References {
					if _, err := c.Version(r.Subject, r.Version, true); err != nil {
						t.Fatalf("schema %d has lost a reference: %v", id, err)
					}
				}
			}
			maps.Copy(meanings, now.Schemas)
		}, "compact and restart": func(t *rapid.T) {
			log = compacted(log, rapid.IntRange(0, len(log)).Draw(t, "dirty"), rapid.Bool().Draw(t, "drop tombstones"))
			restarted := replay(t, log)
			if diff := cmp.Diff(viewOf(c), viewOf(restarted)); diff != "" {
				t.Fatal(diff)
			}
			c = restarted
		}})
	})
}

func TestRecordsHaveTheFormatOfOtherRegistries(t *testing.T) {
	c := New()
	_, registered, _ := c.Register("orders", Registration{Definition: Definition{Text: `"int"`}}, false)
	c = replay(t, registered)
	_, config, _ := c.SetConfig("", Options{"compatibility": encode("full")})
	mode, _ := c.SetMode("orders", ReadOnly, false)
	_, deleted, _ := c.DeleteSubject("orders", false)
	var got []string
	for _, r := range slices.Concat(registered, config, mode, deleted) {
		got = append(got, string(r.Key), string(r.Value))
	}
	want := []string{
		`{"keytype":"SCHEMA","subject":"orders","version":1,"magic":1}`,
		`{"subject":"orders","version":1,"id":1,"md5":"71JOobkecxc9k4reNsHbMg==","schema":"\"int\"","deleted":false}`,
		`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`,
		`{"keytype":"MODE","subject":"orders","magic":0}`, `{"mode":"READONLY"}`,
		`{"keytype":"DELETE_SUBJECT","subject":"orders","magic":0}`, `{"subject":"orders","version":1}`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestATopicOfAnotherRegistryKeepsItsIDs(t *testing.T) {
	c := replay(t, []Record{
		{[]byte(`{"keytype":"NOOP","magic":0}`), nil},
		{[]byte(`{"keytype":"CONTEXT","tenant":"default","context":".eu","magic":0}`), []byte(`{}`)},
		{[]byte(`{"keytype":"CLEAR_SUBJECT","subject":"x","magic":0}`), []byte(`{"subject":"x"}`)},
		{[]byte(`{"keytype":"SCHEMA","subject":"a","version":3,"magic":1}`), []byte(`{"id":7,"schema":"{\"items\": \"int\", \"type\": \"array\"}"}`)},
	})
	other := Record{[]byte(`{"keytype":"SCHEMA","subject":":.eu:a","version":1,"magic":1}`), []byte(`{"id":7,"schema":"\"long\""}`)}
	if err := c.Apply(other, Origin{Foreign: true}); err != ErrOtherContext {
		t.Errorf("a record of another context gives %v", err)
	}
	v, records, err := c.Register("a", Registration{Definition: Definition{Text: `{"type":"array","items":"int"}`}}, false)
	if v.ID != 7 || v.Number != 3 || len(records) > 0 || err != nil {
		t.Errorf("the same schema in another format gives %+v, %d records and %v", v, len(records), err)
	}
	sorted := Record{
		[]byte(`{"keytype":"SCHEMA","subject":"j","version":1,"magic":1}`),
		[]byte(`{"id":5,"schemaType":"JSON","schema":"{\"title\":\"t\",\"type\":\"object\"}"}`),
	}
	unsorted := Registration{Definition: Definition{Type: "JSON", Text: `{"type":"object","title":"t"}`}}
	if v, records, err := replay(t, []Record{sorted}).Register("j", unsorted, false); v.ID != 5 || len(records) > 0 {
		t.Errorf("a schema whose properties were sorted gives %+v and %v", v, err)
	}
	if v, _, err := c.Register("b", Registration{Definition: Definition{Text: `"string"`}}, false); v.ID != 8 || err != nil {
		t.Errorf("a new schema gives %+v and %v", v, err)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(
		[]byte(`{"keytype":"SCHEMA","subject":"a","version":1}`),
		[]byte(`{"id":1,"schema":"x","references":[{"name":"a","subject":"a","version":1}],"metadata":{}}`),
	)
	f.Add([]byte(`{"keytype":"CONFIG","subject":"a"}`), []byte(`{"compatibilityLevel":3}`))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		c := New()
		if c.Apply(Record{key, value}, Origin{Foreign: true}) != nil && c.Size() != (Size{}) {
			t.Error("a refused record has had an effect")
		}
		_, _, _ = c.Register("a", Registration{Definition: Definition{Text: `"int"`}}, false)
		_, _, _ = c.DeleteVersion("a", Latest, false)
		_, _, _ = c.SetConfig("a", Options{"compatibility": encode("NONE")})
	})
}
