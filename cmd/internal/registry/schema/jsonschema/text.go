package jsonschema

import (
	"encoding/json"
	"iter"
	"strings"
)

// tokens yields the strings, numbers, literals and punctuation of a text, which need not be valid JSON.
func tokens(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := text; rest != ""; {
			token := rest[:tokenLength(rest)]
			rest = rest[len(token):]
			if token[0] > ' ' && !yield(token) {
				return
			}
		}
	}
}

func tokenLength(text string) int {
	if text[0] == '"' {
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
	for i := range len(text) {
		switch text[i] {
		case '{', '}', '[', ']', ',', ':', '"', ' ', '\t', '\r', '\n':
			return max(i, 1)
		}
	}
	return len(text)
}

// decode keeps numbers as they are written.
func decode(text string) (value any, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return value, err
}

// encode is the reverse of decode, and sorts the properties of objects.
func encode(value any) string {
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // It cannot fail for a decoded value.
	return strings.TrimSuffix(out.String(), "\n")
}

// clip makes foreign text fit for a message of one line.
func clip(text string, bytesMax int) string {
	if len(text) > bytesMax {
		text = strings.ToValidUTF8(text[:bytesMax], "") + "..."
	}
	return strings.Map(func(r rune) rune { return max(r, ' ') }, text)
}

func quote(text string) string { return `"` + clip(text, 100) + `"` }

var (
	pointerEscaper   = strings.NewReplacer("~", "~0", "/", "~1")
	pointerUnescaper = strings.NewReplacer("~1", "/", "~0", "~")
)

// segment returns the part of a path that stands for a property.
func segment(name string) string { return "/" + pointerEscaper.Replace(clip(name, 100)) }
