package produce

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inputRecord is one line of the input with --input-format json. It has the fields of a consumedRecord.
type inputRecord struct {
	Topic, Offset any // not used: the command names the topic, and the broker assigns the offset
	Partition     *int32
	Timestamp     *int64
	Key, Value    json.RawMessage
	Headers       []struct {
		Key   string
		Value json.RawMessage
	}

	KeySchema, ValueSchema any
	KeyError, ValueError   string
}

// parseJSONRecord parses a line that `consume --format json` has written. Without a partition, the record's is -1.
func parseJSONRecord(line []byte) (*kgo.Record, error) {
	var in inputRecord
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	switch err := d.Decode(&in); {
	case err != nil:
		return nil, fmt.Errorf(`not a record such as {"key":"k","value":"v"}: %w`, err)
	case len(bytes.TrimSpace(line[d.InputOffset():])) > 0:
		return nil, errors.New("text follows the record: write one JSON object on each line")
	case !utf8.Valid(line):
		return nil, errors.New(`not UTF-8: write binary data as {"base64":"..."}`)
	case in.KeySchema != nil || in.ValueSchema != nil:
		return nil, errors.New("the record was decoded with a schema: consume it again without --schema-registry")
	case in.Value == nil:
		return nil, errors.New(`"value" is missing: write "value":null for a tombstone`)
	}
	r := &kgo.Record{Partition: -1}
	if in.Partition != nil {
		r.Partition = *in.Partition
	}
	if in.Timestamp != nil {
		r.Timestamp = time.UnixMilli(*in.Timestamp)
	}
	var failed error
	bytesOf := func(field json.RawMessage) []byte {
		b, err := parseJSONBytes(field)
		failed = errors.Join(failed, err)
		return b
	}
	r.Key, r.Value = bytesOf(in.Key), bytesOf(in.Value)
	for _, h := range in.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: bytesOf(h.Value)})
	}
	return r, failed
}

// parseJSONBytes is the reverse of jsonBytes.MarshalJSON. Any other JSON stands for its own text.
func parseJSONBytes(field json.RawMessage) ([]byte, error) {
	if field == nil || string(field) == "null" {
		return nil, nil
	}
	var text string
	if json.Unmarshal(field, &text) == nil {
		return append([]byte{}, text...), nil
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(field, &object) != nil || len(object) != 1 || object["base64"] == nil {
		return field, nil
	}
	var binary []byte
	if err := json.Unmarshal(object["base64"], &binary); err != nil || binary == nil {
		return nil, fmt.Errorf("%.40q is not base64", object["base64"])
	}
	return binary, nil
}
