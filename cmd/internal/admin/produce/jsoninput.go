package produce

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inputRecord is one line of the input with --input-format json. It has the fields that `consume --format json` writes.
type inputRecord struct {
	// Topic and Offset are not used: the command names the topic, and the broker assigns the offset.
	Topic     jsontext.Value `json:"topic"`
	Offset    jsontext.Value `json:"offset"`
	Partition *int32         `json:"partition"`
	Timestamp *int64         `json:"timestamp"`
	Key       jsontext.Value `json:"key"`
	Value     jsontext.Value `json:"value"`
	Headers   []struct {
		Key   string         `json:"key"`
		Value jsontext.Value `json:"value"`
	} `json:"headers"`

	KeySchema, ValueSchema any
	KeyError, ValueError   string
}

// recordOptions accept names in any case and repeated names, and replace half a surrogate pair. A name such as "_value" is unknown.
var recordOptions = json.JoinOptions(
	json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true),
	jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true),
)

// jsonParser parses the lines that `consume --format json` has written. It reuses its buffers.
type jsonParser struct {
	line    bytes.Buffer
	decoder jsontext.Decoder
}

// parse returns the record of a line. Without a partition, the record's is -1.
func (p *jsonParser) parse(line []byte) (*kgo.Record, error) {
	var in inputRecord
	p.line = *bytes.NewBuffer(line)
	p.decoder.Reset(&p.line, recordOptions)
	switch err := json.UnmarshalDecode(&p.decoder, &in); {
	case err != nil:
		return nil, fmt.Errorf(`not a record such as {"key":"k","value":"v"}: %w`, inUsersTerms(err))
	case len(bytes.TrimSpace(line[p.decoder.InputOffset():])) > 0:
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
	bytesOf := func(field jsontext.Value) []byte {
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

// inUsersTerms replaces an error that names Go types.
func inUsersTerms(err error) error {
	e, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(e, json.ErrUnknownName):
		return fmt.Errorf("unknown field %q", e.JSONPointer.LastToken())
	case e.JSONPointer == "":
		return errors.New("it is no JSON object")
	}
	return fmt.Errorf("%q has the wrong type, or is out of range", e.JSONPointer[1:])
}

// parseJSONBytes parses null, a string or {"base64": ...}. Any other JSON stands for its own text.
func parseJSONBytes(field jsontext.Value) ([]byte, error) {
	switch {
	case field == nil, field.Kind() == 'n':
		return nil, nil
	case field.Kind() == '"':
		text, _ := jsontext.AppendUnquote(make([]byte, 0, len(field)), field) // it has replaced the half surrogate pair that it reports
		return text, nil
	}

	var object map[string]jsontext.Value
	if jsonv1.Unmarshal(field, &object) != nil || len(object) != 1 || object["base64"] == nil {
		return field, nil
	}
	var binary []byte // unlike v2, v1 accepts the line breaks that the program base64 writes
	if err := jsonv1.Unmarshal(object["base64"], &binary); err != nil || binary == nil {
		return nil, fmt.Errorf("%.40q is not base64", []byte(object["base64"]))
	}
	return binary, nil
}
