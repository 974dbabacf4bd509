package anyschema

import (
	"strings"

	"seedlog/cmd/internal/schema"
	"seedlog/cmd/internal/schema/protoschema"
)

// StoredSize estimates, without parsing, how many bytes a schema takes in a record. The record has the printed text as a
// JSON string, so the comments and the layout of the given text do not count.
func StoredSize(t schema.Type, text string) (bytes int) {
	if t == schema.Protobuf {
		return protoschema.StoredSize(text)
	}
	for inString := false; text != ""; {
		switch c := text[0]; {
		case !inString && strings.HasPrefix(text, "//"):
			_, text, _ = strings.Cut(text, "\n")
			continue
		case !inString && strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text, "*/")
			continue
		case c == '"':
			inString = !inString
			bytes += len(`\"`)
		case strings.HasPrefix(text, `\u`) && len(text) > 5:
			text = text[5:]
			bytes++
		case c == '\\' && len(text) > 1:
			text = text[1:]
			bytes++
		case inString || c > ' ':
			bytes++
		}
		text = text[1:]
	}
	return bytes
}
