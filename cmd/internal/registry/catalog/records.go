package catalog

// The records have the format of Confluent's registry and of Karapace. docs/formats/schemas.md describes it.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Record is a record of the topic. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// The types of keys. Replaying ignores all others.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyNoop          = "NOOP"
)

// contextPrefix begins a subject that names a context. Each context has IDs of its own.
const contextPrefix = ":."

type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func (k key) bytes() []byte {
	subject := []byte("null")
	if k.Subject != "" {
		subject = encode(k.Subject)
	}
	switch k.Type {
	case keyNoop:
		return []byte(`{"keytype":"NOOP","magic":0}`)
	case keySchema:
		return fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%s,"version":%d,"magic":1}`, subject, k.Version)
	}
	return fmt.Appendf(nil, `{"keytype":%q,"subject":%s,"magic":0}`, k.Type, subject)
}

type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type modeValue struct {
	Mode Mode `json:"mode"`
}

// noopValue keeps the highest ID, which a permanent deletion and compaction could otherwise remove from the topic.
type noopValue struct {
	HighestID int `json:"highestId"`
	LostBelow int `json:"lostBelow,omitempty"` // see Catalog.lostBelow
}

func encode(value any) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		panic(err) // all values are of this package's types, and their raw parts have been parsed
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

func (v *Version) record() Record {
	return Record{key{keySchema, v.Subject, v.Number}.bytes(), encode(v)}
}

// tombstones returns a tombstone for each spelling of a key.
func (c *Catalog) tombstones(k key) []Record {
	records := []Record{{Key: k.bytes()}}
	for _, spelling := range c.spellings[k] {
		records = append(records, Record{Key: []byte(spelling)})
	}
	return records
}

// Batch returns all records of a write. The last one is no tombstone, so compaction never removes the end of the topic.
func (c *Catalog) Batch(decided []Record) []Record {
	return c.batch(decided, noopValue{c.highestID, c.lostBelow})
}

func (c *Catalog) batch(decided []Record, end noopValue) (all []Record) {
	for k := range c.spoiled {
		if v := c.find(k.subject, k.number); v != nil {
			all = append(all, v.record())
		} else {
			all = append(all, Record{Key: key{keySchema, k.subject, k.number}.bytes()})
		}
	}
	return append(append(all, decided...), Record{key{Type: keyNoop}.bytes(), encode(end)})
}

// Void takes the place of Apply for a record that was decided on an older state, and so must have no effect.
func (c *Catalog) Void(r Record) {
	var k key
	if json.Unmarshal(r.Key, &k) == nil && k.Type == keySchema {
		c.spoiled[versionKey{k.Subject, k.Version}] = true
		var v Version
		if json.Unmarshal(r.Value, &v) == nil { // its ID is probably that of the record that compaction will remove in its favour
			c.highestID = max(c.highestID, v.ID)
		}
	}
}

// ErrOtherContext is the result of replaying a record of a context besides the default one.
var ErrOtherContext = errors.New("the subject belongs to a context, and contexts are not supported")

// Origin says who has written a record, and when.
type Origin struct {
	Foreign     bool // another kind of registry
	TimestampMs int64
}

// Apply replays a record. After an error, the record has had no effect. Any subset of the records that compaction
// can leave gives the same Catalog.
func (c *Catalog) Apply(r Record, from Origin) error {
	if len(r.Key) == 0 && len(r.Value) == 0 {
		return nil // Karapace's restore fills gaps in the offsets with such records
	}
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("the key is not a registry's: %w", err)
	}
	if strings.HasPrefix(k.Subject, contextPrefix) {
		return ErrOtherContext
	}
	var err error
	switch k.Type {
	case keySchema:
		err = c.applySchema(k, r.Value, from)
	case keyConfig:
		err = applySetting(c.configs, k.Subject, r.Value, func(config Options) Options { return config })
	case keyMode:
		err = applySetting(c.modes, k.Subject, r.Value, func(v modeValue) Mode { return v.Mode })
	case keyDeleteSubject:
		return c.applyDeleteSubject(k, r.Value)
	case keyNoop:
		var v noopValue
		if json.Unmarshal(r.Value, &v) == nil {
			c.highestID = max(c.highestID, v.HighestID)
			c.lostBelow = max(c.lostBelow, v.LostBelow)
		}
		return nil
	default:
		return nil
	}
	if err == nil && !bytes.Equal(r.Key, k.bytes()) && !slices.Contains(c.spellings[k], string(r.Key)) {
		c.spellings[k] = append(c.spellings[k], string(r.Key))
	}
	return err
}

func (c *Catalog) applySchema(k key, value []byte, from Origin) error {
	delete(c.spoiled, versionKey{k.Subject, k.Version})
	if len(value) == 0 {
		c.remove(k.Subject, k.Version)
		return nil
	}
	var v Version
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	if k.Subject == "" || k.Version < 1 || v.Text == "" {
		return errors.New("the record lacks a subject, a version or a schema")
	}
	v.Subject = k.Subject
	v.Number = k.Version
	v.TimestampMs = from.TimestampMs
	v.tidy()
	c.put(v, from.Foreign)
	return nil
}

func applySetting[V, S any](settings map[string]S, subject string, value []byte, setting func(V) S) error {
	if len(value) == 0 {
		delete(settings, subject)
		return nil
	}
	var v V
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	settings[subject] = setting(v)
	return nil
}

func (c *Catalog) applyDeleteSubject(k key, value []byte) error {
	if len(value) == 0 {
		return nil
	}
	var upTo deleteSubjectValue
	if err := json.Unmarshal(value, &upTo); err != nil {
		return err
	}
	for _, v := range c.subjects[k.Subject] {
		v.Deleted = v.Deleted || v.Number <= upTo.Version
	}
	return nil
}
