package jsonschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"seedlog/cmd/internal/registry/schema"
)

// schemaText returns a schema as Confluent's registry prints it. That registry ignores whatever follows the first value.
func schemaText(text string) (string, error) {
	if !utf8.ValidString(text) {
		return "", errors.New("it is not UTF-8")
	}
	var first json.RawMessage
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&first); err != nil {
		return "", schema.NotJSON(text, err)
	}
	if start := nextToken(&text); !strings.HasPrefix(string(first), start) {
		return "", fmt.Errorf("it is not JSON: it starts with %s", quote(start))
	}
	if string(first) == "null" {
		return "", errors.New("it is not a JSON object, true or false")
	}
	return canonical(string(first), false), nil
}

// canonical takes valid JSON. It sorts the members of objects if normalize is set.
func canonical(text string, normalize bool) string {
	out := make([]byte, 0, len(text))
	return string(readElement(&text).appendTo(out, normalize))
}

// element is a JSON value that keeps the order of its members. Its texts are in canonical form.
type element struct {
	name     string // with its quotes, if the value is a member of an object
	token    string // a scalar, or an opening bracket
	children []element
}

// nextToken takes a token off the text, and skips separators.
func nextToken(text *string) string {
	rest := strings.TrimLeft(*text, " \t\r\n,:")
	n := tokenLength(rest)
	*text = rest[n:]
	return rest[:n]
}

// readElement takes a value or a closing bracket off valid JSON. A repeated name keeps its first position and its last value.
func readElement(text *string) element {
	e := element{token: nextToken(text)}
	switch e.token[0] {
	case '{':
		positions := map[string]int{}
		for name := nextToken(text); name != "}"; name = nextToken(text) {
			child := readElement(text)
			child.name = canonicalString(name)
			if i, repeated := positions[child.name]; repeated {
				e.children[i] = child
				continue
			}
			positions[child.name] = len(e.children)
			e.children = append(e.children, child)
		}
	case '[':
		for child := readElement(text); child.token != "]"; child = readElement(text) {
			e.children = append(e.children, child)
		}
	case '"':
		e.token = canonicalString(e.token)
	case ']', 't', 'f', 'n':
	default:
		e.token = canonicalNumber(e.token)
	}
	return e
}

func (e element) appendTo(out []byte, sorted bool) []byte {
	if e.name != "" {
		out = append(append(out, e.name...), ':')
	}
	out = append(out, e.token...)
	if sorted && e.token == "{" {
		names := make(map[string][]uint16, len(e.children))
		for _, child := range e.children {
			names[child.name] = codeUnits(child.name)
		}
		slices.SortFunc(e.children, func(a, b element) int { return slices.Compare(names[a.name], names[b.name]) })
	}
	for i, child := range e.children {
		if i > 0 {
			out = append(out, ',')
		}
		out = child.appendTo(out, sorted)
	}
	switch e.token {
	case "{":
		return append(out, '}')
	case "[":
		return append(out, ']')
	}
	return out
}

// The characters that have a short escape, and the letters of those escapes.
const escapedCharacters, escapeLetters = "\b\f\n\r\t\"\\/", `bfnrt"\/`

// codeUnits decodes a string token into UTF-16, in which Java orders and hashes strings.
func codeUnits(token string) []uint16 {
	units := make([]uint16, 0, len(token))
	for rest := token[1 : len(token)-1]; rest != ""; {
		switch r, size := utf8.DecodeRuneInString(rest); {
		case r != '\\':
			units = utf16.AppendRune(units, r)
			rest = rest[size:]
		case rest[1] == 'u':
			unit, _ := strconv.ParseUint(rest[2:6], 16, 16)
			units = append(units, uint16(unit))
			rest = rest[6:]
		default:
			units = append(units, uint16(escapedCharacters[strings.IndexByte(escapeLetters, rest[1])]))
			rest = rest[2:]
		}
	}
	return units
}

// canonicalString removes needless escapes. Half of a surrogate pair stays escaped, because it has no form in UTF-8.
func canonicalString(token string) string {
	if !strings.Contains(token, `\u`) && !strings.Contains(token, `\/`) {
		return token
	}
	out := []byte{'"'}
	for units := codeUnits(token); len(units) > 0; units = units[1:] {
		r := rune(units[0])
		if len(units) > 1 && utf16.DecodeRune(r, rune(units[1])) != utf8.RuneError {
			r = utf16.DecodeRune(r, rune(units[1]))
			units = units[1:]
		}
		switch i := strings.IndexRune(escapedCharacters, r); {
		case i >= 0 && r != '/':
			out = append(out, '\\', escapeLetters[i])
		case r < ' ' || utf16.IsSurrogate(r):
			out = fmt.Appendf(out, `\u%04X`, r)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return string(append(out, '"'))
}

// canonicalNumber follows Java's BigDecimal, which keeps all digits: 1e-05 is 0.00001, 1e3 is 1E+3, and 2.50 stays.
func canonicalNumber(token string) string {
	mantissa, power, hasPower := strings.Cut(strings.ToLower(token), "e")
	if !hasPower {
		power = "0"
	}
	exponent, err := strconv.ParseInt(power, 10, 31)
	if err != nil {
		return token // It is far beyond exponentMax.
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	sign := ""
	digits := strings.TrimLeft(whole+fraction, "-0")
	if digits == "" {
		digits = "0"
	} else if token[0] == '-' {
		sign = "-"
	}
	scale := len(fraction) - int(exponent)
	switch point := len(digits) - scale; {
	case scale == 0:
		return sign + digits
	case scale < 0 || point < -5:
		return fmt.Sprintf("%s%sE%+d", sign, strings.TrimSuffix(digits[:1]+"."+digits[1:], "."), point-1)
	case point > 0:
		return sign + digits[:point] + "." + digits[point:]
	default:
		return sign + "0." + strings.Repeat("0", -point) + digits
	}
}
