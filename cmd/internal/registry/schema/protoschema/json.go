package protoschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"seedlog/cmd/internal/registry/schema"
)

// ToJSON decodes the message indexes and a message into Protobuf's JSON mapping, with the field names of the schema.
func (s *Schema) ToJSON(data []byte) (_ []byte, err error) {
	defer recoverInto(&err)
	if err := s.CheckUsable(); err != nil {
		return nil, err
	}
	descriptor, data, err := s.selectMessage(data)
	if err != nil {
		return nil, err
	}
	types := s.files.types
	w := budgetedWalk(types)
	w.anyTypes = types
	if err := w.message(descriptor, data, 0); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := (proto.UnmarshalOptions{AllowPartial: true, Resolver: types}).Unmarshal(data, message); err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, Resolver: types}.Marshal(message)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = json.Compact(&out, text) // protojson adds random spaces
	return out.Bytes(), err
}

// FromJSON encodes a document as the first message of the file, after its message indexes.
func (s *Schema) FromJSON(document []byte) (_ []byte, err error) {
	defer recoverInto(&err)
	if err := s.CheckUsable(); err != nil {
		return nil, err
	}
	messages := s.recordFile().Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the schema has no message")
	}
	if err := checkDocument(document); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(messages.Get(0))
	if err := (protojson.UnmarshalOptions{Resolver: s.files.types}).Unmarshal(document, message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{0}, message)
}

// checkDocument applies the limits of one key or value to JSON.
func checkDocument(document []byte) error {
	if len(document) > schema.DataMaxBytes {
		return fmt.Errorf("the document is larger than %d MiB", schema.DataMaxBytes>>20)
	}
	var budget schema.Budget
	tokens := json.NewDecoder(bytes.NewReader(document))
	tokens.UseNumber()
	for depth := 0; ; {
		token, err := tokens.Token()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if token == json.Delim('}') || token == json.Delim(']') {
			depth--
			continue
		}
		if isKey := bytes.HasPrefix(bytes.TrimLeft(document[tokens.InputOffset():], " \t\r\n"), []byte(":")); !isKey {
			// A repeated field or a map takes two levels of JSON.
			if err := budget.Spend(depth/2, 0); err != nil {
				return err
			}
		}
		if _, opens := token.(json.Delim); opens {
			depth++
		}
	}
}

// recoverInto turns a panic into an error. protojson panics if a schema gives a well-known type other fields.
func recoverInto(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Protobuf library failed: %v", cause)
	}
}
