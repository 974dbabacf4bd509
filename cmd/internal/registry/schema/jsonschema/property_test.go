package jsonschema

import (
	"maps"
	"slices"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

func newGenerator(t *rapid.T) generator {
	return generator{t, rapid.SampledFrom([]draft{draft2020, draft7, draft2019, draft6}).Draw(t, "draft")}
}

func (g generator) root(value any) any {
	object, ok := value.(map[string]any)
	if !ok {
		return value
	}
	object = maps.Clone(object)
	object["$schema"] = "https://" + draftURLs[g.draft]
	return object
}

func (g generator) parse(value any) schema.Schema {
	return mustParse(g.t, schema.Lenient, encode(g.root(value)))
}

func (g generator) oracle(value any) *library.Schema {
	compiler := library.NewCompiler()
	compiler.UseLoader(nil)
	if err := compiler.AddResource("test:///schema", g.root(value)); err != nil {
		g.t.Fatal(err)
	}
	return compiler.MustCompile("test:///schema")
}

// relaxed returns a reader's schema with the deliberate exceptions that follow Confluent: oneOf counts as anyOf, and a
// property with a default is not required. The third exception is "format", which the generator does not use.
func relaxed(value any) any {
	switch value := value.(type) {
	case []any:
		list := make([]any, len(value))
		for i := range value {
			list[i] = relaxed(value[i])
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for keyword := range value {
			object[keyword] = relaxed(value[keyword])
		}
		relaxKeywords(object)
		return object
	}
	return value
}

func relaxKeywords(object map[string]any) {
	if branches, ok := object["oneOf"]; ok {
		parts, _ := object["allOf"].([]any)
		object["allOf"] = append(parts, map[string]any{"anyOf": branches})
		delete(object, "oneOf")
	}
	if required, ok := object["required"].([]any); ok {
		properties, _ := object["properties"].(map[string]any)
		object["required"] = slices.DeleteFunc(required, func(name any) bool { return mayHaveDefault(properties[name.(string)]) })
	}
}

func mayHaveDefault(value any) bool {
	object, _ := value.(map[string]any)
	parts, _ := object["allOf"].([]any)
	_, ok := object["default"]
	return ok || object["$ref"] != nil || slices.ContainsFunc(parts, mayHaveDefault)
}

func TestReaderWithoutProblemsAllowsWritersDocuments(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g, top := newGenerator(t), position{depth: 3}
		documents := make([]any, 60)
		for i := range documents {
			documents[i] = g.document(1 + i%3)
		}
		first := g.schema(top)
		for range 4 {
			second := g.changed(first, top)
			g.checkReads(first, second, documents)
			g.checkReads(second, first, documents)
			first = second
		}
	})
}

func (g generator) checkReads(reader, writer any, documents []any) {
	if len(byMeaning(g.parse(reader), g.parse(writer))) > 0 {
		return
	}
	writes, reads := g.oracle(writer), g.oracle(relaxed(reader))
	for _, document := range documents {
		if writes.Validate(document) == nil && reads.Validate(document) != nil {
			g.t.Fatalf("no problems, but the reader %s refuses %s from the writer %s", encode(reader), encode(document), encode(writer))
		}
	}
}

func TestFromJSONAgreesWithLibrary(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := newGenerator(t)
		value := g.schema(position{depth: 3})
		ours, oracle := g.parse(value), g.oracle(value)
		for i := range 30 {
			document := g.document(1 + i%3)
			if got, want := fromJSON(ours, encode(document)), oracle.Validate(document); (got == nil) != (want == nil) {
				t.Fatalf("schema %s, document %s: got %v, want %v", encode(value), encode(document), got, want)
			}
		}
	})
}

func TestAnnotationsDoNotMatter(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := newGenerator(t)
		plain, ok := g.schema(position{depth: 3}).(map[string]any)
		if !ok {
			t.Skip("true and false have no annotations")
		}
		annotated := maps.Clone(plain)
		annotated["title"] = "a"
		if found := byMeaning(g.parse(annotated), g.parse(plain)); len(found) > 0 {
			t.Fatalf("%s: %v", encode(plain), found)
		}
	})
}
