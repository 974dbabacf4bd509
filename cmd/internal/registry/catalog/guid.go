package catalog

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// GUID names a definition in a record's header. It is a hash of the content, so Confluent's registry and clients compute the same one.
type GUID [md5.Size]byte

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// ParseGUID reads the form of a UUID.
func ParseGUID(text string) (g GUID, ok bool) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	copy(g[:], raw)
	return g, err == nil && len(raw) == len(g)
}

// GUID prefers the hash in the version's record, because Confluent's registry may have encrypted a part of the metadata there.
func (v *Version) GUID() GUID {
	if len(v.MD5) == md5.Size {
		return GUID(v.MD5)
	}
	return v.hash()
}

func (d *Definition) hash() GUID {
	content := []byte(d.Text)
	for _, r := range d.References {
		content = binary.BigEndian.AppendUint32(append(content, r.Name+r.Subject...), uint32(r.Version))
	}
	c := storedContract(d.Metadata, d.RuleSet)
	const present = "\x01"
	var words []string
	if m := c.metadata; m != nil {
		words = append(words, present)
		for _, path := range newSet(slices.Collect(maps.Keys(m.Tags))) {
			words = append(append(words, path), m.Tags[path]...)
		}
		words = append(appendPairs(words, m.Properties), m.Sensitive...)
	}
	if c.rules != nil {
		words = append(words, present)
	}
	for _, r := range c.rules.all() {
		words = append(append(words, r.Name, r.Doc, r.Kind, r.Mode, r.Type), r.Tags...)
		words = append(appendPairs(words, r.Params), r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			words = append(words, present)
		}
	}
	return md5.Sum(append(content, strings.Join(words, "")...))
}

func appendPairs(words []string, pairs map[string]scalar) []string {
	for _, name := range newSet(slices.Collect(maps.Keys(pairs))) {
		words = append(words, name, string(pairs[name]))
	}
	return words
}

// IDOf returns the ID of the schema with a GUID.
func (c *Catalog) IDOf(guid string) (int, error) {
	if g, ok := ParseGUID(guid); ok {
		if v := newest(c.byGUID[g], true); v != nil {
			return v.ID, nil
		}
		for id, d := range c.remembered {
			if d.hash() == g {
				return id, nil
			}
		}
	}
	return 0, Errorf(SchemaNotFound, "Schema %.40s not found", guid)
}
