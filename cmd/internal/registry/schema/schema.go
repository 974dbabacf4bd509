// Package schema defines what the registry and the decoder need from a schema of any type. The packages below it
// implement the types, and anyschema chooses among them.
package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Type is the language of a schema, as the registry's API names it.
type Type string

// The types of schemas.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Source is the text of a schema, with the name by which other schemas refer to it.
type Source struct{ Name, Text string }

// Rigor says how much a parser demands of a schema.
type Rigor int

const (
	// Lenient accepts whatever some registry may have stored, as long as its data can be read.
	Lenient Rigor = iota
	// Strict refuses what Confluent's registry refuses. It is for a schema that is about to be registered, but not for its references.
	Strict
	// Standard is like Strict, but follows the specification where Confluent's registry refuses a valid schema. A new schema
	// must pass one of the two.
	Standard
)

// Schema is a parsed schema with its references. It is safe for concurrent use.
type Schema interface {
	// Text returns the form that Confluent's registry stores and returns, without the text of the references.
	// Normalizing also removes differences such as the order of properties.
	Text(normalize bool) string
	// Stored returns the form that Seedlog's registry stores. It is Text, unless that would lose a part of the schema, such as a default.
	Stored(normalize bool) string
	// CheckNormalizable fails if Confluent's registry refuses to normalize a new schema.
	CheckNormalizable() error
	// CheckStorable fails if a new schema must not be stored as Stored(true). It demands less than CheckNormalizable.
	CheckStorable() error
	// Format returns the text for the API's parameter "format", or an error if the type has no such format.
	Format(name string) (string, error)
	// LookupKey is equal for spellings of one schema, and only if they decode all data alike. It may change between releases.
	LookupKey() string
	// Problems says why this schema is not compatible with data that was written with another schema of the same type.
	// The result is empty if Confluent's registry accepts the pair, and has at most ProblemsMax entries.
	Problems(writer Schema) []Problem
	// Reads reports whether a comparison by meaning shows that this schema reads the writer's data. Confluent's rules compare
	// spellings, so they have Problems with some safe changes. The registry accepts a pair that passes either comparison.
	Reads(writer Schema) bool
	// Risks says why this schema may misread or refuse the writer's data, although the registry accepts the pair.
	Risks(writer Schema) []Problem
	// ToJSON decodes the data that follows the schema ID in Confluent's wire format, into JSON on one line.
	ToJSON(data []byte) ([]byte, error)
	// FromJSON is the reverse of ToJSON. It refuses a document that does not fit the schema.
	FromJSON(document []byte) ([]byte, error)
}

// Indexed is a Schema whose records name their message by its position in the text, as those of Protobuf do.
type Indexed interface {
	// NormalizingMovesMessages reports whether a message has other indexes in Text(true) than in Text(false).
	NormalizingMovesMessages() bool
	// NormalizedLookupKey is the LookupKey with the indexes of Text(true).
	NormalizedLookupKey() string
	// TopLevelKey is like LookupKey, but leaves out whether maps and groups count in the indexes of nested messages, and
	// the texts of the references. With equal keys and references, records of a top-level type decode alike, and those of a nested type may not.
	TopLevelKey() string
	// OrderKey covers the order of the declarations, which LookupKey leaves out. A file and its generated classes have the same one.
	OrderKey() string
	// JavaText returns what Java's clients print after parsing Text(false). It differs for a descriptor with a group, which becomes a message.
	JavaText() string
	// WithMapsRestored returns a copy for Problems, in which a list of entries that Karapace has made of a map is a map.
	WithMapsRestored() (Schema, error)
	// CheckUsable fails for a schema that can be registered, but converts no data.
	CheckUsable() error
}

// Problem is one reason why a reader's schema cannot read a writer's data, or why that cannot be decided.
type Problem struct {
	// Path names the field, such as /address/zip. It is / for the whole schema.
	Path string
	// Reason speaks of "the reader" and "the writer", such as "the reader's field has no default, and the writer lacks it".
	Reason string
}

func (p Problem) String() string { return fmt.Sprintf("%s: %s", p.Path, p.Reason) }

// ProblemsMax is the number of problems after which a comparison stops.
const ProblemsMax = 20

// NotJSON returns the error for a text that the JSON decoder has refused with err. It names the place of a syntax error.
func NotJSON(text string, err error) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	before := text[:max(min(int(syntax.Offset), len(text))-1, 0)]
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return fmt.Errorf("it is not JSON: line %d, column %d: %w", strings.Count(before, "\n")+1, utf8.RuneCountInString(line)+1, err)
}
