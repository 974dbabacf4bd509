package avroschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"seedlog/cmd/internal/registry/schema"
)

type object = map[string]any

// objectsMax limits the JSON objects of a schema or a document, which take far more memory than their text.
const objectsMax = 250_000

// jsonReader reads texts that share one limit.
type jsonReader struct{ objects int }

// read returns a tree in which numbers keep their text.
func (r *jsonReader) read(text string) (tree any, err error) {
	if err := r.check(text); err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&tree); err != nil {
		return nil, fmt.Errorf("it is not JSON: %w", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("it is not JSON: text follows the first value")
	}
	return tree, nil
}

// check applies the limits.
func (r *jsonReader) check(text string) error {
	if !utf8.ValidString(text) {
		return errors.New("it is not UTF-8")
	}
	open := 0
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '}' || c == ']':
			open--
		case c == '{' || c == '[':
			open++
			if open > schema.NestingMax {
				return fmt.Errorf("it is nested more than %d levels deep", schema.NestingMax)
			}
			if c == '{' {
				r.objects++
			}
		}
	}
	if r.objects > objectsMax {
		return fmt.Errorf("it has more than %d JSON objects", objectsMax)
	}
	return nil
}

// jsonWriter writes compact JSON. It sorts the keys of a map, and keeps the order of members.
type jsonWriter struct {
	bytes.Buffer
	scalar func(any) error
}

func marshal(v any) ([]byte, error) {
	w := &jsonWriter{}
	scalars := json.NewEncoder(&w.Buffer)
	scalars.SetEscapeHTML(false)
	w.scalar = func(v any) error {
		if err := scalars.Encode(v); err != nil {
			return err
		}
		w.Truncate(w.Len() - len("\n"))
		return nil
	}
	err := w.value(v)
	return w.Bytes(), err
}

func (w *jsonWriter) value(v any) error {
	switch v := v.(type) {
	case members:
		return w.list("{}", len(v.names), func(i int) error { return w.member(v.names[i], v.values[i]) })
	case object:
		return w.value(membersOf(v, sortedKeys(v)))
	case []string:
		return w.list("[]", len(v), func(i int) error { return w.scalar(v[i]) })
	case []any:
		return w.list("[]", len(v), func(i int) error { return w.value(v[i]) })
	}
	return w.scalar(v)
}

func (w *jsonWriter) member(name string, v any) error {
	if err := w.value(name); err != nil {
		return err
	}
	w.WriteByte(':')
	return w.value(v)
}

func (w *jsonWriter) list(brackets string, length int, item func(int) error) error {
	w.WriteByte(brackets[0])
	for i := range length {
		if i > 0 {
			w.WriteByte(',')
		}
		if err := item(i); err != nil {
			return err
		}
	}
	return w.WriteByte(brackets[1])
}

func sortedKeys(o object) []string { return slices.Sorted(maps.Keys(o)) }

// integer returns the value of a JSON number that is a 32-bit integer.
func integer(v any) (int, bool) {
	text, _ := v.(json.Number)
	n, err := strconv.ParseInt(string(text), 10, 32)
	return int(n), err == nil
}
