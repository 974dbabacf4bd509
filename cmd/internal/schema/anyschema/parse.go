// Package anyschema parses a schema of any type.
package anyschema

import (
	"fmt"

	"seedlog/cmd/internal/schema"
	"seedlog/cmd/internal/schema/avroschema"
	"seedlog/cmd/internal/schema/jsonschema"
	"seedlog/cmd/internal/schema/protoschema"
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
