package protoschema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"seedlog/cmd/internal/registry/schema"
)

var errMessageIndex = errors.New("the message indexes after the schema ID name no message of the schema")

// selectMessage reads the message indexes, which are the path to the message's definition in the file.
func (s *Schema) selectMessage(data []byte) (message protoreflect.MessageDescriptor, rest []byte, err error) {
	if indexes, rest := readIndexes(data); indexes != nil {
		if message, err := s.choose(indexes, rest); message != nil || err != nil {
			return message, rest, err
		}
	}
	// The registry client of KafkaJS writes no indexes.
	if all := s.recordFile().Messages(); all.Len() == 1 && len(data) > 0 && s.fits(all.Get(0), data) {
		return all.Get(0), data, nil
	}
	return nil, nil, errMessageIndex
}

// readIndexes returns nil for malformed indexes. They are zigzag varints, preceded by their count. A count of zero
// stands for the first message.
func readIndexes(data []byte) (indexes []int64, rest []byte) {
	count, size := binary.Varint(data)
	if size <= 0 || count < 0 || count > schema.NestingMax {
		return nil, nil
	}
	data = data[size:]
	if count == 0 {
		return []int64{0}, data
	}
	for range count {
		index, size := binary.Varint(data)
		if size <= 0 {
			return nil, nil
		}
		indexes = append(indexes, index)
		data = data[size:]
	}
	return indexes, data
}

// choose returns nil if the indexes name no message. Serializers disagree on whether the entry types of maps count.
// Those for Python, Go and .NET count all of them, Java's counts those that its schema's text declares, and
// JavaScript's counts none. Where that leads to different messages, the data must fit only one.
func (s *Schema) choose(indexes []int64, data []byte) (protoreflect.MessageDescriptor, error) {
	all := s.follow(indexes, func(protoreflect.MessageDescriptor) bool { return false })
	declared := s.follow(indexes, func(m protoreflect.MessageDescriptor) bool { return s.files.implied[string(m.FullName())] })
	none := s.follow(indexes, protoreflect.MessageDescriptor.IsMapEntry)
	if all != nil && all == declared && (all == none || none == nil || s.fits(all, data)) {
		return all, nil // a text that declares its entry types says that they count
	}
	var named, fitting []protoreflect.MessageDescriptor
	for _, m := range []protoreflect.MessageDescriptor{all, declared, none} {
		if m != nil && !slices.Contains(named, m) {
			named = append(named, m)
			if s.fits(m, data) {
				fitting = append(fitting, m)
			}
		}
	}
	switch {
	case len(named) == 0:
		return nil, nil
	case len(named) == 1:
		return named[0], nil
	case len(fitting) == 1:
		return fitting[0], nil
	}
	return nil, fmt.Errorf("the message indexes are ambiguous: they name %s or %s, depending on whether the serializer counts maps as messages",
		named[0].FullName(), named[1].FullName())
}

// follow returns nil if the indexes lead to no message, or to the entry type of a map.
func (s *Schema) follow(indexes []int64, skip func(protoreflect.MessageDescriptor) bool) (m protoreflect.MessageDescriptor) {
	candidates := s.recordFile().Messages()
	for _, index := range indexes {
		m = messageAt(candidates, index, skip)
		if m == nil || m.IsMapEntry() {
			return nil
		}
		candidates = m.Messages()
	}
	return m
}

func messageAt(all protoreflect.MessageDescriptors, index int64, skip func(protoreflect.MessageDescriptor) bool) protoreflect.MessageDescriptor {
	for m := range each(all) {
		if skip(m) {
			continue
		}
		if index == 0 {
			return m
		}
		index--
	}
	return nil
}

// fits says whether the data has only fields of the message, with their wire types.
func (s *Schema) fits(m protoreflect.MessageDescriptor, data []byte) bool {
	w := budgetedWalk(s.files.types)
	return w.message(m, data, 0) == nil && !w.foreign
}
