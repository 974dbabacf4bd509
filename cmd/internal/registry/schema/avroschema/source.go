package avroschema

import (
	"encoding/json"
	"fmt"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// sourceScanner applies the limits to the sources of a schema, before any of them becomes a tree.
type sourceScanner struct {
	jsonReader
	types, members int
}

// scan returns a source as valid JSON, without the comments that Java's Avro allows.
func (s *sourceScanner) scan(text string) (string, error) {
	data := withoutComments(text)
	text = string(data)
	if err := s.check(text); err != nil {
		return "", err
	}
	if !json.Valid(data) {
		return "", schema.NotJSON(text, json.Unmarshal(data, new(struct{})))
	}
	t := tokens{text}
	s.count(&t, t.next(), "type")
	switch {
	case s.types > schema.TypesMax:
		return "", errTooManyTypes
	case s.members > schema.FieldsMax:
		return "", fmt.Errorf("the schema has more than %d fields, symbols and aliases", schema.FieldsMax)
	}
	return text, nil
}

var errTooManyTypes = fmt.Errorf("the schema has more than %d named types", schema.TypesMax)

// count adds the named types and members of the value that starts with a token, and belongs to an attribute. The
// attribute is empty within defaults and custom properties.
func (s *sourceScanner) count(t *tokens, token, attribute string) {
	switch token[0] {
	case '"':
		if attribute == "type" && isNamed(unquote(token)) {
			s.types++
		}
	case '[':
		for item := t.next(); item != "]"; item = t.next() {
			if attribute == "fields" || attribute == "symbols" || attribute == "aliases" {
				s.members++
			}
			s.count(t, item, attribute)
		}
	case '{':
		for key := t.next(); key != "}"; key = t.next() {
			name := unquote(key)
			if attribute == "" || !reservedInType(name) {
				name = ""
			}
			s.count(t, t.next(), name)
		}
	}
}

// withoutComments replaces each comment with spaces.
func withoutComments(text string) []byte {
	data := []byte(text)
	for i := 0; i < len(text); {
		rest := text[i:]
		end := i
		switch {
		case rest[0] == '"':
			i += stringLength(rest)
		case strings.HasPrefix(rest, "//"):
			end = len(text)
			if n := strings.IndexAny(rest, "\r\n"); n >= 0 {
				end = i + n
			}
		case strings.HasPrefix(rest, "/*"):
			_, after, closed := strings.Cut(rest[2:], "*/")
			if !closed {
				return data
			}
			end = len(text) - len(after)
		default:
			i++
		}
		for ; i < end; i++ {
			if data[i] != '\n' { // errors name lines
				data[i] = ' '
			}
		}
	}
	return data
}

// stringLength measures the JSON string at the start of a text, with its quotes.
func stringLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

// tokens splits valid JSON into brackets and scalars. Unlike json.Decoder, it does not allocate.
type tokens struct{ rest string }

func (t *tokens) next() string {
	text := strings.TrimLeft(t.rest, ",: \t\r\n")
	length := 1
	switch text[0] {
	case '{', '}', '[', ']':
	case '"':
		length = stringLength(text)
	default:
		length = len(text) - len(strings.TrimLeft(text, "+-.0123456789Etruefalsn"))
	}
	t.rest = text[length:]
	return text[:length]
}

func unquote(token string) string {
	if !strings.Contains(token, `\`) {
		return token[1 : len(token)-1]
	}
	var text string
	_ = json.Unmarshal([]byte(token), &text) // the token is valid
	return text
}

// tree reads the value that starts with a token. Objects become members, because their order is part of a schema's text.
func (t *tokens) tree(token string) any {
	switch token[0] {
	case '"':
		return unquote(token)
	case 't', 'f':
		return token == "true"
	case 'n':
		return nil
	case '{':
		return t.members()
	case '[':
		var items []any
		for item := t.next(); item != "]"; item = t.next() {
			items = append(items, t.tree(item))
		}
		return items
	}
	return json.Number(token)
}

// members gives a repeated key its first position and its last value, as Java does.
func (t *tokens) members() (m members) {
	positions := map[string]int{}
	for key := t.next(); key != "}"; key = t.next() {
		name, value := unquote(key), t.tree(t.next())
		if i, repeated := positions[name]; repeated {
			m.values[i] = value
		} else {
			positions[name] = len(m.names)
			m.add(name, value)
		}
	}
	return m
}
