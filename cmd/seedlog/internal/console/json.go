package console

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consumedRecord is one line of the output with --format json.
type consumedRecord struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Timestamp int64      `json:"timestamp"` // in Unix milliseconds
	Key       *jsonBytes `json:"key"`
	Value     *jsonBytes `json:"value"`
	Headers   []jsonPair `json:"headers,omitempty"`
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

func appendJSON(to []byte, r *kgo.Record) []byte {
	bytes := func(b []byte) *jsonBytes {
		if b == nil {
			return nil
		}
		return (*jsonBytes)(&b)
	}
	out := consumedRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: bytes(r.Key), Value: bytes(r.Value)}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, jsonPair{h.Key, bytes(h.Value)})
	}
	line, err := json.Marshal(out)
	if err != nil {
		panic(err) // unreachable, because every field can be encoded
	}
	return append(append(to, line...), '\n')
}
