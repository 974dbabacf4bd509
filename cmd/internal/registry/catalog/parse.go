package catalog

import (
	"fmt"
	"strings"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/anyschema"
)

// Parse parses a definition with its references, which may be soft-deleted.
func (c *Catalog) Parse(d *Definition, rigor schema.Rigor) (schema.Schema, error) {
	sources, err := Sources(Version{Definition: *d}, func(subject string, number int) (Definition, error) {
		v := c.find(subject, number)
		if v == nil {
			return Definition{}, fmt.Errorf("it refers to version %d of the subject %q, which does not exist", number, subject)
		}
		return v.Definition, nil
	})
	if err != nil {
		return nil, err
	}
	return anyschema.Parse(d.SchemaType(), sources, rigor)
}

// Sources collects the sources of a schema, each after those that it refers to. As in Confluent's clients, a name means
// the first version that is met under it.
func Sources(root Version, load func(subject string, number int) (Definition, error)) ([]schema.Source, error) {
	tree := referenceTree{load: load, seen: map[string]bool{}}
	err := tree.add("", root.Subject, root.Definition)
	return tree.sources, err
}

type referenceTree struct {
	load    func(subject string, number int) (Definition, error)
	seen    map[string]bool // by name
	sources []schema.Source
	bytes   int
}

func (t *referenceTree) add(name, subject string, d Definition) error {
	t.bytes += len(d.Text)
	if t.bytes > schema.SourceMaxBytes {
		return anyschema.ErrTooLarge
	}
	for _, r := range d.References {
		if t.seen[r.Name] {
			continue
		}
		t.seen[r.Name] = true
		if len(t.seen) > schema.ReferencesMax {
			return fmt.Errorf("it has more than %d references", schema.ReferencesMax)
		}
		r.Subject = inContextOf(subject, r.Subject)
		referenced, err := t.load(r.Subject, r.Version)
		if err != nil {
			return err
		}
		if err := t.add(r.Name, r.Subject, referenced); err != nil {
			return err
		}
	}
	t.sources = append(t.sources, schema.Source{Name: name, Text: d.Text})
	return nil
}

// inContextOf puts a subject without a context into that of its parent. A subject with one is :.CONTEXT:NAME.
func inContextOf(parent, subject string) string {
	rest, qualified := strings.CutPrefix(parent, contextPrefix)
	if !qualified || strings.HasPrefix(subject, contextPrefix) {
		return subject
	}
	name, _, _ := strings.Cut(rest, ":")
	return contextPrefix + name + ":" + subject
}
