package jsonschema

import (
	"encoding/json"
	"math/big"
)

// bound is the value of a keyword that constrains numbers.
type bound struct {
	value     *big.Rat
	text      json.Number
	exclusive bool
}

// side tells a minimum from a maximum. It is the sign of the difference between an allowed number and the bound.
type side int

const (
	lower side = 1
	upper side = -1
)

// within reports whether outer allows each number that inner allows. A nil bound allows all numbers.
func (m *meter) within(inner, outer *bound, s side) bool {
	if outer == nil || inner == nil {
		return outer == nil
	}
	m.spend(cost(inner.value) + cost(outer.value))
	order := inner.value.Cmp(outer.value)
	return order == int(s) || (order == 0 && (inner.exclusive || !outer.exclusive))
}

func (b *bound) describe(s side) string {
	words := "at most "
	switch {
	case s == lower && b.exclusive:
		words = "greater than "
	case s == lower:
		words = "at least "
	case b.exclusive:
		words = "less than "
	}
	return words + clip(string(b.text), 40)
}
