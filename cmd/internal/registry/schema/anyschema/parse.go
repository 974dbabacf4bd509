// Package anyschema parses a schema of any type.
package anyschema

import (
	"fmt"
	"strings"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/avroschema"
	"seedlog/cmd/internal/registry/schema/jsonschema"
	"seedlog/cmd/internal/registry/schema/protoschema"
)

// ErrTooLarge is the error for sources beyond schema.SourceMaxBytes.
var ErrTooLarge = fmt.Errorf("it is larger than %d MiB with its references", schema.SourceMaxBytes>>20)

// Parse parses the last of the sources. Each source comes after those that it refers to.
func Parse(t schema.Type, sources []schema.Source, rigor schema.Rigor) (s schema.Schema, err error) {
	bytes := 0
	for _, source := range sources {
		bytes += len(source.Text)
	}
	switch {
	case bytes > schema.SourceMaxBytes:
		return nil, ErrTooLarge
	case len(sources) > schema.ReferencesMax+1:
		return nil, fmt.Errorf("it has more than %d references", schema.ReferencesMax)
	}
	defer func() {
		if cause := recover(); cause != nil { // the libraries get foreign input
			s = nil
			err = fmt.Errorf("the parser failed: %v", cause)
		}
	}()
	switch t {
	case schema.Avro:
		return avroschema.Parse(sources, rigor)
	case schema.Protobuf:
		return protoschema.Parse(sources, rigor)
	case schema.JSON:
		return jsonschema.Parse(sources, rigor)
	}
	return nil, fmt.Errorf("its type %q is not AVRO, PROTOBUF or JSON", t)
}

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
