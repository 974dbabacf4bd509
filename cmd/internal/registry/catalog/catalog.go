// Package catalog is the pure core of the schema registry. A Catalog is the result of replaying the records of the
// topic _schemas. Its decisions change nothing: they return the records that, once written and replayed, make the change.
package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"sync/atomic"

	"seedlog/cmd/internal/registry/schema"
)

// Reference names a version of another subject, under the name by which a schema's text refers to it.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Definition is what an ID stands for. Metadata and RuleSet stay JSON, so that they keep what another registry has stored.
type Definition struct {
	Type       schema.Type     `json:"schemaType,omitempty"` // empty for Avro
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
}

// SchemaType returns the type, also for Avro.
func (d *Definition) SchemaType() schema.Type { return cmp.Or(d.Type, schema.Avro) }

// tidy gives equal definitions equal fields.
func (d *Definition) tidy() {
	if d.Type == schema.Avro {
		d.Type = ""
	}
	d.Metadata = compact(d.Metadata)
	d.RuleSet = compact(d.RuleSet)
}

func compact(value json.RawMessage) json.RawMessage {
	var out bytes.Buffer
	if len(value) == 0 || json.Compact(&out, value) != nil || out.String() == "null" {
		return nil
	}
	return out.Bytes()
}

// equalBesidesText compares all but the text.
func (d *Definition) equalBesidesText(other *Definition) bool {
	return d.Type == other.Type && slices.Equal(d.References, other.References) &&
		bytes.Equal(d.Metadata, other.Metadata) && bytes.Equal(d.RuleSet, other.RuleSet)
}

// Version is one version of a subject, and the value of its record.
type Version struct {
	Subject string `json:"subject"`
	Number  int    `json:"version"`
	ID      int    `json:"id"`
	// MD5 is the GUID. Records of Karapace and of Seedlog 0.6.0 lack it, as do most of Confluent's.
	MD5 []byte `json:"md5,omitempty"`
	// NewerThan is set if the number may have been that of a version which a recovery has lost. A lost schema with an ID
	// below NewerThan is older than this version. ID cannot tell that, because another subject may have had the schema.
	NewerThan int `json:"newerThan,omitempty"`
	Definition
	Deleted bool `json:"deleted"`
	// TimestampMs is that of the version's last record.
	TimestampMs int64 `json:"-"`
}

// stored is a Version in a Catalog.
type stored struct {
	Version
	guid     GUID
	contract contract
	foreign  bool // another kind of registry has written it
	// identity caches the result of parsing. A start parses nothing, and other registries format their texts differently.
	identity atomic.Pointer[identity]
	// accepted identifies the last check that this version has passed. A decision that must be made again then costs little.
	accepted atomic.Pointer[checkKey]
}

type versionKey struct {
	subject string
	number  int
}

// Catalog holds the subjects, schemas and settings. Apply needs exclusive access; all other methods only read.
type Catalog struct {
	subjects  map[string][]*stored // in the order of their numbers; never empty
	byID      map[int][]*stored    // in the order of their records
	byGUID    map[GUID][]*stored
	referrers map[versionKey][]*stored
	// configs and modes are by subject. The subject "" stands for the whole registry.
	configs map[string]Options
	modes   map[string]Mode
	// spellings has the keys that other registries have written with other bytes than ours. Compaction compares bytes, so
	// each of them needs its own tombstone.
	spellings map[key][]string
	// spoiled has the versions whose last record is void. Compaction would keep that one, so the next write repeats them.
	spoiled   map[versionKey]bool
	highestID int
	versions  int
	// lostBelow is the first ID after the last recovery that may have lost versions, or 0. The lost IDs are below it.
	lostBelow int
	// remembered has the schemas that a recovery of the topic has lost; see Remember.
	remembered map[int]Definition
}

// New returns an empty Catalog.
func New() *Catalog {
	return &Catalog{
		subjects: map[string][]*stored{}, byID: map[int][]*stored{}, byGUID: map[GUID][]*stored{}, referrers: map[versionKey][]*stored{},
		configs: map[string]Options{}, modes: map[string]Mode{}, spellings: map[key][]string{}, spoiled: map[versionKey]bool{},
	}
}

// Size counts the subjects, IDs and versions, including those that are soft-deleted.
type Size struct{ Subjects, IDs, Versions int }

// Size returns the Catalog's size.
func (c *Catalog) Size() Size { return Size{len(c.subjects), len(c.byID), c.versions} }

func (c *Catalog) search(subject string, number int) (index int, found bool) {
	return slices.BinarySearchFunc(c.subjects[subject], number, func(v *stored, n int) int { return cmp.Compare(v.Number, n) })
}

// find returns nil if there is no such version.
func (c *Catalog) find(subject string, number int) *stored {
	if i, found := c.search(subject, number); found {
		return c.subjects[subject][i]
	}
	return nil
}

func (c *Catalog) put(version Version, foreign bool) {
	c.remove(version.Subject, version.Number)
	v := &stored{Version: version, guid: version.GUID(), contract: storedContract(version.Metadata, version.RuleSet), foreign: foreign}
	if same := c.byGUID[v.guid]; len(same) > 0 && same[0].Text == v.Text {
		v.Text = same[0].Text // share the memory
	}
	i, _ := c.search(v.Subject, v.Number)
	c.subjects[v.Subject] = slices.Insert(c.subjects[v.Subject], i, v)
	c.byID[v.ID] = append(c.byID[v.ID], v)
	c.byGUID[v.guid] = append(c.byGUID[v.guid], v)
	for _, r := range v.References {
		c.referrers[versionKey{r.Subject, r.Version}] = append(c.referrers[versionKey{r.Subject, r.Version}], v)
	}
	c.highestID = max(c.highestID, v.ID)
	delete(c.remembered, v.ID)
	c.versions++
}

func (c *Catalog) remove(subject string, number int) {
	v := c.find(subject, number)
	if v == nil {
		return
	}
	unlist(c.subjects, subject, v)
	unlist(c.byID, v.ID, v)
	unlist(c.byGUID, v.guid, v)
	for _, r := range v.References {
		unlist(c.referrers, versionKey{r.Subject, r.Version}, v)
	}
	c.versions--
}

func unlist[K comparable](index map[K][]*stored, key K, v *stored) {
	index[key] = slices.DeleteFunc(index[key], func(other *stored) bool { return other == v })
	if len(index[key]) == 0 {
		delete(index, key)
	}
}

// visible returns the versions that are not soft-deleted, or all of them.
func visible(versions []*stored, withDeleted bool) []*stored {
	if withDeleted {
		return versions
	}
	return slices.DeleteFunc(slices.Clone(versions), func(v *stored) bool { return v.Deleted })
}

// newest returns the last visible version, or nil.
func newest(versions []*stored, withDeleted bool) *stored {
	for _, v := range slices.Backward(versions) {
		if withDeleted || !v.Deleted {
			return v
		}
	}
	return nil
}
