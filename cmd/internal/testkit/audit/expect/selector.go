package expect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seedlog/storage/record"
)

// Selector says which part of a record is its ID, in the text form of the package comment.
type Selector string

// Key selects a record's key.
const Key Selector = "key"

const selectorForms = "key, value, header=NAME, json=PATH or key-json=PATH"

// An extractor returns the ID of a record, or the reason why the record has none.
type extractor func(*record.Record) ([]byte, error)

var (
	errAbsent    = errors.New("it is absent, null or empty")
	errNotJSON   = errors.New("the data is not JSON")
	errBinary    = errors.New("the data has a schema registry's framing, but is not JSON and was not decoded by a registry")
	errComposite = errors.New("the field is an object or an array")
)

func (s Selector) compile() (extractor, error) {
	source, argument, _ := strings.Cut(string(s), "=")
	switch {
	case s == Key:
		return func(r *record.Record) ([]byte, error) { return present(r.Key) }, nil
	case s == "value":
		return func(r *record.Record) ([]byte, error) { return present(r.Value) }, nil
	case source == "header":
		names, err := s.unescape([]string{argument})
		return func(r *record.Record) ([]byte, error) { return lastHeader(r, names[0]) }, err
	case source == "json":
		path, err := s.Path()
		return func(r *record.Record) ([]byte, error) { return jsonField(r.Value, path) }, err
	case source == "key-json":
		path, err := s.Path()
		return func(r *record.Record) ([]byte, error) { return jsonField(r.Key, path) }, err
	}
	return nil, fmt.Errorf("%q is not an ID: want %s", s, selectorForms)
}

// Extract returns the ID of a record, or the reason why the record has none.
func (s Selector) Extract(r *record.Record) ([]byte, error) {
	extract, err := s.compile()
	if err != nil {
		return nil, err
	}
	return extract(r)
}

// Path returns the names in the PATH of a Selector that has one.
func (s Selector) Path() ([]string, error) {
	_, path, _ := strings.Cut(string(s), "=")
	return s.unescape(Split(path, '.'))
}

// unescape removes the backslashes from the names in s.
func (s Selector) unescape(escaped []string) (names []string, err error) {
	for _, text := range escaped {
		var name []byte
		for i := 0; i < len(text); i++ {
			if text[i] == '\\' {
				i++
			}
			if i == len(text) {
				return nil, fmt.Errorf("the ID %q ends with a backslash", s)
			}
			name = append(name, text[i])
		}
		if len(name) == 0 {
			return nil, fmt.Errorf("the ID %q has an empty name: want %s", s, selectorForms)
		}
		names = append(names, string(name))
	}
	return names, nil
}

func present(id []byte) ([]byte, error) {
	if len(id) == 0 {
		return nil, errAbsent
	}
	return id, nil
}

// lastHeader takes the last of several headers with one name, as the Java client's Headers.lastHeader does.
func lastHeader(r *record.Record, name string) ([]byte, error) {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return present(h.Value)
		}
	}
	return nil, errAbsent
}

// ParseJSON parses a key or a value, which may have a schema registry's framing. Numbers become json.Number.
func ParseJSON(data []byte) (any, error) {
	data, framed := cutFraming(data)
	if !json.Valid(data) {
		if framed {
			return nil, errBinary
		}
		return nil, errNotJSON
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	return value, nil
}

// jsonField returns a field as text, so that it can equal a key or a header.
func jsonField(data []byte, path []string) ([]byte, error) {
	value, err := ParseJSON(data)
	if err != nil {
		return nil, err
	}
	for _, name := range path {
		value = child(value, name)
	}
	switch v := value.(type) {
	case nil:
		return nil, errAbsent
	case string:
		return present([]byte(v))
	case json.Number:
		return []byte(PlainDecimal(string(v))), nil
	case bool:
		return strconv.AppendBool(nil, v), nil
	}
	return nil, errComposite
}

// cutFraming removes what a schema registry's serializer puts first: the byte 0 and a schema ID of 4 bytes, or the
// byte 1 and a GUID of 16. No JSON text begins with either byte.
func cutFraming(data []byte) (rest []byte, framed bool) {
	switch {
	case len(data) >= 5 && data[0] == 0:
		return data[5:], true
	case len(data) >= 17 && data[0] == 1:
		return data[17:], true
	}
	return data, false
}

func child(parent any, name string) any {
	switch p := parent.(type) {
	case map[string]any:
		return p[name]
	case []any:
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(p) {
			return p[i]
		}
	}
	return nil
}

// exponentMax bounds the zeros that PlainDecimal writes. It covers every float64.
const exponentMax = 400

// PlainDecimal rewrites a JSON number without an exponent and without needless zeros, and loses no digit.
// Libraries differ in how they write one number: 1000, 1000.0 or 1e3.
func PlainDecimal(number string) string {
	unsigned, negative := strings.CutPrefix(strings.ToLower(number), "-")
	mantissa, exponentText, hasExponent := strings.Cut(unsigned, "e")
	exponent, err := strconv.Atoi(exponentText)
	inRange := err == nil && -exponentMax <= exponent && exponent <= exponentMax
	if hasExponent && !inRange {
		return number
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	zeros := strings.Repeat("0", max(exponent, -exponent))
	digits := zeros + whole + fraction + zeros
	point := len(zeros) + len(whole) + exponent
	text := strings.Trim(digits[:point]+"."+digits[point:], "0")
	if text[0] == '.' {
		text = "0" + text
	}
	text = strings.TrimSuffix(text, ".")
	if negative && text != "0" {
		return "-" + text
	}
	return text
}

// Decoder returns the key or the value of a record as JSON, with the help of a schema registry. It returns nil if that
// part names no schema, or cannot be decoded.
type Decoder func(topic string, r *record.Record, isKey bool) []byte

// Apply returns a record with its key and its value as JSON, as far as they have a schema. d may be nil.
func (d Decoder) Apply(topic string, r *record.Record) *record.Record {
	if d == nil {
		return r
	}
	decoded := *r
	if key := d(topic, r, true); key != nil {
		decoded.Key = key
	}
	if value := d(topic, r, false); value != nil {
		decoded.Value = value
	}
	return &decoded
}
