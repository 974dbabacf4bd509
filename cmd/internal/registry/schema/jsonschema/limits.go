package jsonschema

import (
	"fmt"
	"iter"
	"strconv"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

const (
	// valuesMax limits the JSON values of all sources together, including those in annotations.
	valuesMax = 3 * schema.FieldsMax
	// The limits of a number allow every float64, also when it is written without an exponent.
	numberMaxBytes = 400
	exponentMax    = 400
)

// checkSources checks the limits that bound the memory for decoding the sources.
func checkSources(sources []schema.Source) error {
	objects := 0
	values := 0
	for _, source := range sources {
		for depth, token := range valueStarts(source.Text) {
			values++
			if token == "{" {
				objects++
			}
			switch {
			case depth >= schema.NestingMax && (token == "{" || token == "["):
				return fmt.Errorf("it is nested more than %d levels deep", schema.NestingMax)
			case objects > schema.FieldsMax:
				return fmt.Errorf("it has more than %d subschemas and other objects", schema.FieldsMax)
			case values > valuesMax:
				return fmt.Errorf("it has more than %d values", valuesMax)
			}
		}
	}
	return nil
}

// decodeData decodes a document after checking its limits.
func decodeData(text string) (any, error) {
	var budget schema.Budget
	for depth := range valueStarts(text) {
		if err := budget.Spend(depth, 0); err != nil {
			return nil, err
		}
	}
	if err := checkNumbers(text); err != nil {
		return nil, err
	}
	return decode(text)
}

// valueStarts yields the first token of each value, with the number of brackets around it.
func valueStarts(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var open []byte
		previous := ""
		for token := range tokens(text) {
			isName := len(open) > 0 && open[len(open)-1] == '{' && previous != ":"
			previous = token
			switch token {
			case ",", ":":
				continue
			case "}", "]":
				open = open[:max(len(open)-1, 0)]
				continue
			}
			if token[0] == '"' && isName {
				continue
			}
			if !yield(len(open), token) {
				return
			}
			if token == "{" || token == "[" {
				open = append(open, token[0])
			}
		}
	}
}

// checkNumbers bounds the cost of exact arithmetic.
func checkNumbers(text string) error {
	for token := range tokens(text) {
		if token[0] != '-' && (token[0] < '0' || token[0] > '9') {
			continue
		}
		if len(token) > numberMaxBytes {
			return fmt.Errorf("the number %s has more than %d characters", clip(token, 20), numberMaxBytes)
		}
		if i := strings.IndexAny(token, "eE"); i >= 0 {
			if exponent, err := strconv.Atoi(token[i+1:]); err != nil || exponent > exponentMax || exponent < -exponentMax {
				return fmt.Errorf("the exponent of the number %s is not between -%[2]d and %[2]d", clip(token, 20), exponentMax)
			}
		}
	}
	return nil
}
