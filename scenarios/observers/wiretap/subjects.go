package wiretap

// This file finds what a message is about, and the error code of each subject. It recognizes fields by their names in
// package kmsg, so it also covers a new API.

import (
	"cmp"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Subject is what a part of a message is about. A part inherits the fields of the parts around it: for example, a
// partition has the name of its topic.
type Subject struct {
	Topic   string // or the name of a resource that has settings
	TopicID [16]byte
	// Partition is valid only if IsPartition is set.
	Partition   int32
	IsPartition bool

	Group, TransactionalID string
}

// Result is a part of a response that has an error code.
type Result struct {
	Subject
	Code int16
	// Acknowledgement is set for the code that a ShareFetch response has for the request's acknowledgements.
	Acknowledgement bool
	// Innermost is set if no part within this one has an error code of its own.
	Innermost bool
}

// Results returns all results of the exchange's response, with or without an error. A part comes before those within it.
func (x *Exchange) Results() []Result {
	if x.results == nil {
		// Many responses do not repeat the group or the transactional id of their request.
		request := reflect.ValueOf(x.Request).Elem()
		x.results = appendResults(nil, reflect.ValueOf(x.Response).Elem(), layoutOf(request.Type()).subject(request, Subject{}))
	}
	return x.results
}

// Errors returns all nonzero error codes in a response.
func Errors(resp kmsg.Response) (codes []int16) {
	for _, r := range appendResults(nil, reflect.ValueOf(resp).Elem(), Subject{}) {
		if r.Code != 0 {
			codes = append(codes, r.Code)
		}
	}
	return codes
}

// FirstError returns the first nonzero error code in a response, or 0. It checks a struct's own code before
// those of the structs nested in it.
func FirstError(resp kmsg.Response) int16 { return cmp.Or(Errors(resp)...) }

func appendResults(list []Result, v reflect.Value, outer Subject) []Result {
	l := layoutOf(v.Type())
	subject := l.subject(v, outer)
	own := len(list)
	if l.code >= 0 {
		list = append(list, Result{Subject: subject, Code: int16(v.Field(l.code).Int())})
	}
	if l.acknowledgeCode >= 0 {
		list = append(list, Result{Subject: subject, Code: int16(v.Field(l.acknowledgeCode).Int()), Acknowledgement: true})
	}

	before := len(list)
	for _, field := range l.lists {
		for i := range v.Field(field).Len() {
			list = appendResults(list, v.Field(field).Index(i), subject)
		}
	}
	if l.code >= 0 {
		list[own].Innermost = len(list) == before
	}
	return list
}

// Partitions returns the partitions that the exchange's request names.
func (x *Exchange) Partitions() []Subject {
	return appendPartitions(nil, reflect.ValueOf(x.Request).Elem(), Subject{})
}

func appendPartitions(list []Subject, v reflect.Value, outer Subject) []Subject {
	l := layoutOf(v.Type())
	subject := l.subject(v, outer)
	if l.partition >= 0 {
		return append(list, subject)
	}

	if l.indexes >= 0 {
		subject.IsPartition = true
		for i := range v.Field(l.indexes).Len() {
			subject.Partition = int32(v.Field(l.indexes).Index(i).Int())
			list = append(list, subject)
		}
	}
	for _, field := range l.lists {
		for i := range v.Field(field).Len() {
			list = appendPartitions(list, v.Field(field).Index(i), subject)
		}
	}
	return list
}

// layout has the index of each field of a struct that matters here, or -1 if the struct has no such field.
type layout struct {
	code, acknowledgeCode              int
	topic, topicID, partition, indexes int
	group, transactionalID             int
	// lists are the fields that are slices of structs.
	lists []int
}

// layouts caches the layout of each type, because a search by name would cost more than the simulation of a request.
var layouts sync.Map

func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}

	find := func(names ...string) int {
		for _, name := range names {
			if f, ok := t.FieldByName(name); ok {
				return f.Index[0]
			}
		}
		return -1
	}
	// kmsg misspells the topic ID of one response.
	l := &layout{
		code: find("ErrorCode"), acknowledgeCode: find("AcknowledgeErrorCode"),
		topic: find("Topic", "ResourceName"), topicID: find("TopicID", "TopidID"), partition: find("Partition"), indexes: -1,
		group: find("Group", "GroupID"), transactionalID: find("TransactionalID"),
	}
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case f.Name == "Partitions" && f.Type == reflect.TypeFor[[]int32]():
			l.indexes = i
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			l.lists = append(l.lists, i)
		}
	}
	layouts.Store(t, l)
	return l
}

// subject returns s with the fields that v adds.
func (l *layout) subject(v reflect.Value, s Subject) Subject {
	s.Topic = cmp.Or(textOf(v, l.topic), s.Topic)
	s.Group = cmp.Or(textOf(v, l.group), s.Group)
	s.TransactionalID = cmp.Or(textOf(v, l.transactionalID), s.TransactionalID)
	if l.topicID >= 0 {
		s.TopicID = [16]byte(v.Field(l.topicID).Bytes())
	}
	if l.partition >= 0 {
		s.Partition = int32(v.Field(l.partition).Int())
		s.IsPartition = true
	}
	return s
}

// textOf returns the value of a string field, or "" if that is null or missing.
func textOf(v reflect.Value, field int) string {
	if field < 0 {
		return ""
	}
	if text := reflect.Indirect(v.Field(field)); text.IsValid() {
		return text.String()
	}
	return ""
}
