package jsonschema

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	javaRepetition = regexp.MustCompile(`^(?:[*+?]|\{(\d+)(?:,(\d*))?\})[?+]?`)
	javaGroup      = regexp.MustCompile(`^\(\?(?:[=!>]|<[=!]|<[a-zA-Z][a-zA-Z0-9]*>|([a-zU-]*)[:)])`)
	javaEscape     = regexp.MustCompile(`(?s)^\\(?:Q.*?(?:\\E|$)|0[0-7]{1,3}|x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|[xN]\{[^}]+\}|b\{g\}|c.|k<\w+>|` +
		`[pP](?:[CLMNPSZ]|\{(?:[CLMNPSZ]\w?|(?:Is|In|java|\w+=)[^}]+|all|ASCII|Al(?:num|pha)|Blank|Cntrl|X?Digit|Graph|Lower|Print|Punct|Space|Upper)\})|` +
		`[abdefhnrstvwzABDGHRSVWXZ]|[^a-zA-Z0])`)
)

// javaPatternFault says why java.util.regex refuses a pattern, so that no Java client could read the schema.
// It finds the usual faults, and returns "" if in doubt.
func javaPatternFault(text string) string {
	groups := 0
	repeatable := false
	for text != "" {
		size := 1
		isAtom := true
		switch text[0] {
		case '\\':
			size = len(javaEscape.FindString(text))
		case '[':
			size = javaClassLength(text)
		case '*', '+', '?', '{':
			size = javaRepetitionLength(text, repeatable)
			isAtom = false
		case '|':
			isAtom = false
		case ')':
			groups--
		case '(':
			start := javaGroup.FindStringSubmatch(text)
			if start != nil && strings.Contains(start[1], "x") {
				return "" // The rest may have comments.
			}
			if start != nil {
				size = len(start[0])
			}
			if text[size-1] != ')' {
				groups++
			}
			isAtom = false
		}
		if size == 0 || groups < 0 {
			return "it cannot be read from " + quote(clip(text, 20))
		}
		text = text[size:]
		repeatable = isAtom
	}
	if groups > 0 {
		return "a group is not closed"
	}
	return ""
}

// javaRepetitionLength returns 0 for an invalid repetition.
func javaRepetitionLength(text string, repeatable bool) int {
	match := javaRepetition.FindStringSubmatch(text)
	if match == nil || (!repeatable && text[0] != '{') {
		return 0
	}
	least, _ := strconv.Atoi(match[1])
	if most, err := strconv.Atoi(match[2]); err == nil && most < least {
		return 0
	}
	return len(match[0])
}

// javaClassLength returns 0 for an invalid character class. Classes nest, and a leading ] is a literal.
func javaClassLength(text string) int {
	depth := 0
	empty := true
	var previous, low rune // the last literal, and the start of an open range
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		before := previous
		rangeStart := low
		previous = 0
		low = 0
		switch {
		case r == '[':
			depth++
			if strings.HasPrefix(text[i:], "[^") {
				size++
			}
		case r == ']' && !empty:
			depth--
		case r == '\\':
			size = len(javaEscape.FindString(text[i:]))
			if size == 0 || strings.Contains("123456789ABGRXZbkz", text[i+1:i+2]) {
				return 0
			}
			if rangeStart != 0 && strings.Contains("dDsSwWpP", text[i+1:i+2]) {
				return 0
			}
		case r < rangeStart:
			return 0
		case r == '-' && before != 0:
			low = before
		case rangeStart == 0 && r != '&':
			previous = r
		}
		i += size
		empty = r == '['
		if depth == 0 {
			return i
		}
	}
	return 0
}
