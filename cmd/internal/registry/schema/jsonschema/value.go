package jsonschema

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// kinds is a set of the kinds of JSON values. Each value is of exactly one kind.
type kinds uint8

const (
	kindNull kinds = 1 << iota
	kindBoolean
	kindInteger
	kindFraction
	kindString
	kindArray
	kindObject

	kindNumber = kindInteger | kindFraction
	kindAny    = kindObject<<1 - 1
)

// typeNames has "number" before "integer", which it includes.
var typeNames = []struct {
	name  string
	kinds kinds
}{
	{"null", kindNull}, {"boolean", kindBoolean}, {"number", kindNumber}, {"integer", kindInteger},
	{"string", kindString}, {"array", kindArray}, {"object", kindObject},
}

func kindsNamed(name any) kinds {
	for _, t := range typeNames {
		if name == t.name {
			return t.kinds
		}
	}
	return 0
}

func (k kinds) String() string {
	if k == kindAny {
		return "any type"
	}
	if k&kindFraction != 0 {
		k |= kindNumber
	}
	var names []string
	for _, t := range typeNames {
		if k&t.kinds == t.kinds {
			names = append(names, t.name)
			k &^= t.kinds
		}
	}
	return strings.Join(names, " or ")
}

func (m *meter) kindOf(value any) kinds {
	switch value := value.(type) {
	case bool:
		return kindBoolean
	case json.Number:
		m.spendText(string(value))
		if !strings.ContainsAny(string(value), ".eE") || m.exact(value).IsInt() {
			return kindInteger
		}
		return kindFraction
	case string:
		return kindString
	case []any:
		return kindArray
	case map[string]any:
		return kindObject
	}
	return kindNull
}

// exact converts a number that has passed checkNumbers.
func (m *meter) exact(number json.Number) *big.Rat {
	r := new(big.Rat)
	if !m.exhausted() {
		r.SetString(string(number))
		m.spend(4 + cost(r))
	}
	return r
}

// cost returns the steps for arithmetic with a number.
func cost(r *big.Rat) int { return 2 + (r.Num().BitLen()+r.Denom().BitLen())/16 }

func (m *meter) isMultiple(number, divisor *big.Rat) bool {
	return m.spend(2*(cost(number)+cost(divisor))) && new(big.Rat).Quo(number, divisor).IsInt()
}

// key returns a text that two values share only if JSON Schema calls them equal, as it does 1 and 1.0.
func (m *meter) key(value any) string {
	key := string(m.appendKey(nil, value))
	m.spendText(key)
	return key
}

func (m *meter) appendKey(key []byte, value any) []byte {
	if !m.spend(1) {
		return key
	}
	switch value := value.(type) {
	case bool:
		key = strconv.AppendBool(key, value)
	case json.Number:
		key = append(key, m.exact(value).RatString()...)
	case string:
		key = append(strconv.AppendInt(key, int64(len(value)), 10), '"')
		key = append(key, value...)
	case []any:
		key = append(key, '[')
		for _, item := range value {
			key = m.appendKey(key, item)
		}
	case map[string]any:
		key = append(key, '{')
		m.spend(3 * len(value))
		for _, name := range sortedKeys(value) {
			key = m.appendKey(m.appendKey(key, name), value[name])
		}
	}
	return append(key, ';')
}

func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(m))
}
