// Package jsonschema implements JSON Schema in the drafts 4, 6, 7, 2019-09 and 2020-12.
//
// A schema has two forms. Its graph of nodes has the meaning that the specification gives it, and serves to validate data,
// to prove that a change is safe and to find risks. Its outline has the structure that Confluent's registry sees, and gives
// that registry's verdicts. All walks count their steps, because a few references can stand for exponential work.
package jsonschema

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"seedlog/cmd/internal/registry/schema"
)

type parsed struct {
	text       string
	references []schema.Source
	// root and outline build their form on first use. Reading data needs neither.
	root    func() (*node, error)
	outline func() (*outline, error)
}

// Parse parses the last of the sources. A $ref resolves within its own source or to another source, and nowhere else.
func Parse(sources []schema.Source, rigor schema.Rigor) (schema.Schema, error) {
	if len(sources) == 0 {
		return nil, errors.New("there is no schema")
	}
	last := len(sources) - 1
	if err := checkSources(sources); err != nil {
		return nil, err
	}
	text, err := schemaText(sources[last].Text)
	if err != nil {
		return nil, err
	}
	own := slices.Clone(sources)
	own[last].Text = text
	p := &parsed{
		text:       text,
		references: own[:last],
		root:       sync.OnceValues(func() (*node, error) { return buildGraph(own) }),
		outline:    sync.OnceValues(func() (*outline, error) { return buildOutline(own) }),
	}
	switch rigor {
	case schema.Strict:
		_, err = p.outline()
	case schema.Standard:
		err = checkStandard(own)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

func (p *parsed) Text(normalize bool) string {
	if !normalize {
		return p.text
	}
	return canonical(p.text, true)
}

// Stored is Text, which loses nothing.
func (p *parsed) Stored(normalize bool) string { return p.Text(normalize) }

// LookupKey is equal for schemas that have the same Text, and the same Text in each reference that they use.
func (p *parsed) LookupKey() string {
	texts := map[string]string{}
	if len(p.references) > 0 {
		b, _ := readSources(append(slices.Clone(p.references), schema.Source{Text: p.text}))
		for _, s := range b.sources[:len(p.references)] {
			if b.err != nil {
				texts[s.Name] = s.Text
			} else if s.root != nil {
				texts[s.Name] = canonical(s.Text, false)
			}
		}
	}
	sum := sha256.Sum256([]byte(encode(texts) + p.text))
	return hex.EncodeToString(sum[:])
}

// CheckNormalizable never fails, because normalizing only sorts names.
func (p *parsed) CheckNormalizable() error { return nil }

// CheckStorable never fails either.
func (p *parsed) CheckStorable() error { return nil }

// Format returns the text for the parameter "format" of the registry's API. A JSON schema has only the default format.
func (p *parsed) Format(name string) (string, error) {
	if strings.TrimSpace(name) != "" {
		return "", fmt.Errorf("a JSON schema does not have the format %s", quote(name))
	}
	return p.text, nil
}

// Problems gives the verdict of Confluent's registry. If a stored schema has no outline, or the outlines take too much
// work to compare, the meaning of the schemas decides.
func (p *parsed) Problems(writer schema.Schema) []schema.Problem {
	w, ok := writer.(*parsed)
	if !ok {
		return []schema.Problem{{Path: "/", Reason: "the reader is a JSON schema, and the writer is not"}}
	}
	if p.sameSources(w) {
		return nil
	}
	readerOutline, readerErr := p.outline()
	writerOutline, writerErr := w.outline()
	if readerErr == nil && writerErr == nil {
		if found, decided := judge(readerOutline, writerOutline); decided {
			return found
		}
	}
	return p.compareMeaning(w, false)
}

// Reads reports whether this schema allows every document that the writer allows. It has the exceptions of a comparison,
// but a oneOf that the writer lacks must not have overlapping alternatives.
func (p *parsed) Reads(writer schema.Schema) bool {
	w, ok := writer.(*parsed)
	return ok && len(p.compareWith(w, comparison{checksNewOneOf: true})) == 0
}

// Risks says why this schema may refuse data of a writer that the registry accepts.
func (p *parsed) Risks(writer schema.Schema) []schema.Problem {
	w, ok := writer.(*parsed)
	if !ok || p.sameSources(w) {
		return nil
	}
	if len(p.Problems(w)) > 0 && !p.Reads(w) {
		return nil
	}
	return p.compareMeaning(w, true)
}

func (p *parsed) sameSources(w *parsed) bool {
	return w.text == p.text && slices.Equal(p.references, w.references)
}

func (p *parsed) compareMeaning(w *parsed, warn bool) []schema.Problem {
	return p.compareWith(w, comparison{warn: warn})
}

func (p *parsed) compareWith(w *parsed, c comparison) []schema.Problem {
	readerRoot, err := p.root()
	if err != nil {
		return []schema.Problem{{Path: "/", Reason: undecided + " for the reader's schema: " + err.Error()}}
	}
	writerRoot, err := w.root()
	if err != nil {
		return []schema.Problem{{Path: "/", Reason: undecided + " for the writer's schema: " + err.Error()}}
	}
	return c.run(readerRoot, writerRoot)
}

// ToJSON does not validate a document against its schema, because it is readable either way.
func (p *parsed) ToJSON(data []byte) ([]byte, error) { return compact(data) }

func (p *parsed) FromJSON(document []byte) ([]byte, error) {
	if len(document) > schema.DataMaxBytes {
		return nil, fmt.Errorf("the data is larger than %d MiB", schema.DataMaxBytes>>20)
	}
	data, err := compact(document)
	if err != nil {
		return nil, err
	}
	value, err := decodeData(string(data))
	if err != nil {
		return nil, err
	}
	root, err := p.root()
	if err != nil {
		return nil, fmt.Errorf("the schema cannot check data: %w", err)
	}
	if err := validate(root, value); err != nil {
		return nil, err
	}
	return data, nil
}

func compact(data []byte) ([]byte, error) {
	if !utf8.Valid(data) {
		return nil, errors.New("the data is not UTF-8")
	}
	var out bytes.Buffer
	if err := json.Compact(&out, data); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}
