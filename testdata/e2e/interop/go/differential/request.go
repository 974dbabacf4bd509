package main

import (
	"fmt"
	"log"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fill sets a request's fields from text such as `Name:value List:[{Name:'a b'}]`, with kmsg's field names.
// Other fields keep their defaults. In the text, ~ stands for this test run's prefix for topic and group
// names, and $name for a value in b.vars.
func (b *broker) fill(req kmsg.Request, body string) {
	b.parse(reflect.ValueOf(req).Elem(), tokenize("{"+strings.ReplaceAll(body, "~", prefix)+"}"))
}

// tokenize splits text into brackets, quoted strings and words. The text must end with a bracket.
func tokenize(text string) (tokens []string) {
	const separators = " \t\n:"
	for text != "" {
		n := max(1, strings.IndexAny(text, separators+"[]{}'"))
		if text[0] == '\'' {
			n = strings.IndexByte(text[1:], '\'') + 2
		}
		tokens = append(tokens, text[:n])
		text = strings.TrimLeft(text[n:], separators)
	}
	return tokens
}

// parse reads one value into v and returns the remaining tokens.
func (b *broker) parse(v reflect.Value, tokens []string) []string {
	head := tokens[0]
	rest := tokens[1:]
	text := strings.Trim(head, "'")
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return b.parse(v.Elem(), tokens)
	case head[0] == '$':
		if x := b.vars[head]; x != nil {
			v.Set(reflect.ValueOf(x))
		}
	case head == "{":
		v.Addr().Interface().(interface{ Default() }).Default()
		for rest[0] != "}" {
			field := v.FieldByName(rest[0])
			if !field.IsValid() {
				log.Fatalln(v.Type(), "has no field", rest[0])
			}
			rest = b.parse(field, rest[1:])
		}
		return rest[1:]
	case head == "[":
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		for rest[0] != "]" {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			rest = b.parse(v.Index(v.Len()-1), rest)
		}
		return rest[1:]
	case v.Kind() == reflect.String:
		v.SetString(text)
	case v.Kind() == reflect.Bool:
		v.SetBool(text == "true")
	case v.Kind() == reflect.Slice:
		v.SetBytes([]byte(text))
	case v.Kind() == reflect.Array:
		v.SetZero()
		reflect.Copy(v, reflect.ValueOf(text))
	default:
		if _, err := fmt.Sscan(text, v.Addr().Interface()); err != nil {
			log.Fatalf("%q is not a valid %v: %v", text, v.Type(), err)
		}
	}
	return rest
}

// repeat applies format to each number from 0 to n-1, and joins the results with spaces.
func repeat(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+" ", i)
	}
	return b.String()
}
