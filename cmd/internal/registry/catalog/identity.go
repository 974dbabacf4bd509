package catalog

import (
	"crypto/sha256"

	"seedlog/cmd/internal/registry/schema"
)

// identity is what matching needs of a parsed version.
type identity struct {
	// printed is the hash of the text that Confluent's registry would store.
	printed [sha256.Size]byte
	// printedByJava is the hash of a Protobuf schema's JavaText.
	printedByJava                   [sha256.Size]byte
	looseKey, orderKey, topLevelKey string
	// rewritten is set for a text that may come from Karapace, which sorts JSON and has its own layout of Protobuf.
	rewritten bool
}

// SpellingKey is equal for all spellings of a schema that decode alike.
func SpellingKey(t schema.Type, s schema.Schema) string {
	if t == schema.JSON { // its LookupKey depends on the order of names
		hash := sha256.Sum256([]byte(s.Text(true)))
		return string(hash[:])
	}
	return s.LookupKey()
}

// orderKey tells apart the spellings of a schema whose declarations have another order. Those of Avro have only one order.
func orderKey(t schema.Type, s schema.Schema) string {
	if messages, ok := s.(schema.Indexed); ok {
		return messages.OrderKey()
	}
	if t == schema.JSON {
		hash := sha256.Sum256([]byte(s.Text(false)))
		return string(hash[:])
	}
	return ""
}

// topLevelKey is empty unless the schema is Protobuf.
func topLevelKey(s schema.Schema) string {
	if messages, ok := s.(schema.Indexed); ok {
		return messages.TopLevelKey()
	}
	return ""
}

// identify returns an identity that matches nothing if the version cannot be parsed.
func (c *Catalog) identify(v *stored) *identity {
	if id := v.identity.Load(); id != nil {
		return id
	}
	parsed, err := c.Parse(&v.Definition, schema.Lenient)
	if err != nil {
		return &identity{}
	}
	printed := parsed.Text(false)
	id := &identity{
		printed:     sha256.Sum256([]byte(printed)),
		looseKey:    SpellingKey(v.Type, parsed),
		orderKey:    orderKey(v.Type, parsed),
		topLevelKey: topLevelKey(parsed),
	}
	if messages, ok := parsed.(schema.Indexed); ok {
		id.printedByJava = sha256.Sum256([]byte(messages.JavaText()))
	}
	if v.foreign && v.Type == schema.JSON {
		id.rewritten = printed == parsed.Text(true)
	} else if v.foreign {
		id.rewritten = v.Text != printed && v.Text != parsed.Text(true)
	}
	v.identity.Store(id)
	return id
}

// sameImports reports whether two lists of Protobuf references have the same file under each path, at any depth. A path that
// only one of them has is a built-in file or is not imported, provided that the importing files are the same.
func (c *Catalog) sameImports(a, b []Reference) bool {
	keysOfA, keysOfB := map[string]string{}, map[string]string{}
	c.addImportKeys(keysOfA, a)
	c.addImportKeys(keysOfB, b)

	for path, key := range keysOfA {
		if other, inBoth := keysOfB[path]; inBoth && (key == "" || key != other) {
			return false
		}
	}
	return true
}

// addImportKeys takes the first version that it meets under a path, as Sources does. The key of a missing version is empty.
func (c *Catalog) addImportKeys(keys map[string]string, references []Reference) {
	for _, r := range references {
		if _, seen := keys[r.Name]; seen {
			continue
		}

		keys[r.Name] = ""
		if v := c.find(r.Subject, r.Version); v != nil {
			keys[r.Name] = c.identify(v).topLevelKey
			c.addImportKeys(keys, v.References)
		}
	}
}

// legacy reports whether Seedlog 0.6.0 has written the version. It printed schemas differently, and inherited no contracts.
func (v *stored) legacy() bool { return !v.foreign && v.MD5 == nil }
