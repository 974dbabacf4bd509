package consume

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/serde"
)

// consumedRecord is one line of the output with --format json.
type consumedRecord struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Timestamp int64      `json:"timestamp"` // in Unix milliseconds
	Key       any        `json:"key"`
	Value     any        `json:"value"`
	Headers   []jsonPair `json:"headers,omitempty"`

	// With --schema-registry, a key or value may have its schema, or the reason why it was not decoded.
	KeySchema   *serde.Schema `json:"keySchema,omitempty"`
	ValueSchema *serde.Schema `json:"valueSchema,omitempty"`
	KeyError    string        `json:"keyError,omitempty"`
	ValueError  string        `json:"valueError,omitempty"`
}

type jsonPair struct {
	Key   string     `json:"key"`
	Value *jsonBytes `json:"value"`
}

// jsonBytes is encoded as a string, or as {"base64": ...} if it is not valid UTF-8.
type jsonBytes []byte

func (b jsonBytes) MarshalJSON() ([]byte, error) {
	if utf8.Valid(b) {
		return json.Marshal(string(b))
	}
	return json.Marshal(map[string][]byte{"base64": b})
}

func nullable(b []byte) *jsonBytes {
	if b == nil {
		return nil
	}
	return (*jsonBytes)(&b)
}

func (p decodedPart) jsonValue() any {
	if p.schema != nil {
		return json.RawMessage(p.bytes)
	}
	return nullable(p.bytes)
}

func appendJSON(to []byte, r *kgo.Record) []byte {
	return appendParts(to, r, decodedPart{bytes: r.Key}, decodedPart{bytes: r.Value})
}

func appendParts(to []byte, r *kgo.Record, key, value decodedPart) []byte {
	out := consumedRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(),
		Key: key.jsonValue(), KeySchema: key.schema, KeyError: key.reason, Value: value.jsonValue(), ValueSchema: value.schema, ValueError: value.reason}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, jsonPair{h.Key, nullable(h.Value)})
	}
	line, err := json.Marshal(out)
	if err != nil {
		panic(err) // unreachable, because every field can be encoded
	}
	return append(append(to, line...), '\n')
}
