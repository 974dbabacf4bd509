package protoschema

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/descriptorpb"
)

var stringEscapes = strings.NewReplacer("\a", `\a`, "\b", `\b`, "\f", `\f`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\v", `\v`, `\`, `\\`, `'`, `\'`, `"`, `\"`)

// stringScalar quotes a string as Confluent's registry does.
func stringScalar(text string) scalar {
	return scalar(`"` + stringEscapes.Replace(strings.ToValidUTF8(text, "\uFFFD")) + `"`)
}

// bareWord is compiled on first use, because its long repetition would slow down the start of every command.
var bareWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Za-z_]\w{0,999}|0|[1-9]\d{0,17})$`) })

// bareDefault returns the default of a field that is no string, such as bytes. Confluent's registry drops its quotes.
// They stay here if the value could not be read without them.
func bareDefault(escaped string) scalar {
	if bareWord().MatchString(escaped) {
		return scalar(escaped)
	}
	return scalar(`"` + escaped + `"`)
}

// withoutPlus turns 1e+10 into 1e10, because Confluent's Java clients cannot parse the sign.
func withoutPlus(number string) string { return strings.ReplaceAll(number, "+", "") }

func braces(content string) string {
	if content == "" {
		return "{}"
	}
	return "{ " + content + " }"
}

func optionName(option *descriptorpb.UninterpretedOption) string {
	var parts []string
	for _, part := range option.Name {
		if part.GetIsExtension() {
			parts = append(parts, "("+part.GetNamePart()+")")
		} else {
			parts = append(parts, part.GetNamePart())
		}
	}
	return strings.Join(parts, ".")
}

func optionValue(option *descriptorpb.UninterpretedOption) string {
	switch {
	case option.IdentifierValue != nil:
		return option.GetIdentifierValue()
	case option.PositiveIntValue != nil:
		return strconv.FormatUint(option.GetPositiveIntValue(), 10)
	case option.NegativeIntValue != nil:
		return "-" + strconv.FormatUint(uint64(-option.GetNegativeIntValue()), 10) // keeps the sign of zero
	case option.DoubleValue != nil:
		return floatLiteral(option.GetDoubleValue(), 64)
	case option.AggregateValue != nil:
		return braces(option.GetAggregateValue())
	}
	return quote(string(option.StringValue))
}

func floatLiteral(v float64, bits int) string {
	switch {
	case math.IsNaN(v):
		return "nan"
	case math.IsInf(v, 1):
		return "inf"
	case math.IsInf(v, -1):
		return "-inf"
	}
	return strconv.FormatFloat(v, 'g', -1, bits)
}

func quote(text string) string { return `"` + escape(text) + `"` }

// escape does not depend on the version of Unicode, because the text identifies a schema.
func escape(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '"' || r == '\\':
			out.WriteString(`\` + text[:size])
		case r == '\n':
			out.WriteString(`\n`)
		case r == utf8.RuneError || unicode.IsControl(r):
			for _, b := range []byte(text[:size]) {
				fmt.Fprintf(&out, `\%03o`, b)
			}
		default:
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}
