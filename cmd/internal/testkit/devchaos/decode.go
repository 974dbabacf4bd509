package devchaos

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/serde"
	"seedlog/cmd/internal/testkit/audit/expect"
	"seedlog/storage/record"
)

// schemaTimeout is how long a record waits for its schema. The decoder keeps each schema, so only a first record waits.
const schemaTimeout = 10 * time.Second

// decoderFor lets expectations read Avro and Protobuf through a registry. It returns nil if there is none.
func decoderFor(registry *serde.Decoder) expect.Decoder {
	if registry == nil {
		return nil
	}
	return func(topic string, r *record.Record, isKey bool) []byte {
		part := serde.Value
		data := r.Value
		if isKey {
			part = serde.Key
			data = r.Key
		}
		var headers []kgo.RecordHeader
		for _, h := range r.Headers {
			headers = append(headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}

		ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout)
		defer cancel()
		decoded, _ := registry.ForTopic(topic).Decode(ctx, part, data, headers...) // data without a schema stays as it is
		return decoded.JSON
	}
}
