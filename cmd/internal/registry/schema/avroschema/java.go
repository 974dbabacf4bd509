package avroschema

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// marshalAsJava writes a tree with the spelling that Java's Avro gives to strings and numbers.
func marshalAsJava(tree any) string {
	w := &jsonWriter{}
	w.scalar = func(v any) error {
		if number, ok := v.(json.Number); ok {
			v = javaNumber(number)
		}
		switch v := v.(type) {
		case nil:
			w.WriteString("null")
		case string:
			w.WriteString(`"` + javaEscapes.Replace(v) + `"`)
		default:
			fmt.Fprint(w, v)
		}
		return nil
	}
	_ = w.value(tree) // only w.scalar could fail
	return w.String()
}

var javaEscapes = func() *strings.Replacer {
	pairs := []string{`"`, `\"`, `\`, `\\`, "\b", `\b`, "\t", `\t`, "\n", `\n`, "\f", `\f`, "\r", `\r`}
	for c := range ' ' {
		pairs = append(pairs, string(c), fmt.Sprintf(`\u%04X`, c))
	}
	return strings.NewReplacer(pairs...)
}()

func isIntegral(n json.Number) bool { return !strings.ContainsAny(string(n), ".eE") }

// javaNumber keeps an integer exact, and rounds any other number to a double.
func javaNumber(n json.Number) any {
	switch {
	case n == "-0":
		return json.Number("0")
	case isIntegral(n):
		return n
	}
	return javaFloat(double(n), 64)
}

// double returns an infinity for a number that is out of range.
func double(n json.Number) float64 {
	if n == "-0" { // an integer, whose zero has no sign
		return 0
	}
	f, _ := n.Float64()
	return f
}

// javaFloat follows Double.toString and Float.toString of Java 19 and later. A value that is not finite becomes a string.
func javaFloat(f float64, bits int) any {
	if bits == 32 {
		f = float64(float32(f))
	}
	if name, ok := finiteOrName(f).(string); ok {
		return name
	}
	format := byte('E')
	if f == 0 || (math.Abs(f) >= 1e-3 && math.Abs(f) < 1e7) {
		format = 'f'
	}
	text := strconv.FormatFloat(f, format, -1, bits)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(f, format, 1, bits)
	}
	return json.Number(javaExponents.Replace(text))
}

var (
	javaExponents  = strings.NewReplacer("E+0", "E", "E+", "E", "E-0", "E-")
	javaDoubleText = regexp.MustCompile(`^[+-]?(NaN|Infinity|((\d+\.?\d*|\.\d+)([eE][+-]?\d+)?|0[xX][[:xdigit:]]+\.?[[:xdigit:]]*[pP][+-]?\d+)[fFdD]?)$`)
)

// parseJavaDouble follows Double.parseDouble.
func parseJavaDouble(text string) (f float64, ok bool) {
	text = strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
	f = math.NaN()
	if !strings.HasSuffix(text, "NaN") {
		f, _ = strconv.ParseFloat(strings.TrimRight(text, "fFdD"), 64) // an infinity, if it is out of range
	}
	return f, javaDoubleText.MatchString(text)
}

// hasHugeInteger reports whether a tree has an integer beyond 64 bits. Java's Avro can print such a value, but not copy it.
func hasHugeInteger(v any) bool {
	switch v := v.(type) {
	case members:
		return hasHugeInteger(v.values)
	case []any:
		return slices.ContainsFunc(v, hasHugeInteger)
	case json.Number:
		_, err := v.Int64()
		return err != nil && isIntegral(v)
	}
	return false
}
