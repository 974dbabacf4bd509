package intercept

// These functions handle the messages of every API through reflection, by looking for kmsg's field names.

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// levels returns the structs in a message, grouped by nesting depth. Level 0 is the message itself, level 1
// holds the elements of its arrays, and so on.
func levels(message any) (all [][]reflect.Value) {
	for level := []reflect.Value{reflect.ValueOf(message).Elem()}; len(level) > 0; {
		all = append(all, level)
		var next []reflect.Value
		for _, s := range level {
			for _, field := range s.Fields() {
				for i := 0; isStructArray(field.Type()) && i < field.Len(); i++ {
					next = append(next, field.Index(i))
				}
			}
		}
		level = next
	}
	return all
}

func isStructArray(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

// namesTopics reports whether the requests or responses of an API can name a topic.
func namesTopics(api kmsg.Key) bool {
	return hasTopicField(reflect.TypeOf(api.Request()).Elem()) || hasTopicField(reflect.TypeOf(api.Response()).Elem())
}

func hasTopicField(t reflect.Type) bool {
	for f := range t.Fields() {
		if f.Name == "Topic" || f.Name == "TopicID" || (isStructArray(f.Type) && hasTopicField(f.Type.Elem())) {
			return true
		}
	}
	return false
}

func mentionsTopic(message any, name string, id [16]byte) bool {
	return slices.ContainsFunc(slices.Concat(levels(message)...), func(s reflect.Value) bool {
		return fieldIs(s, "Topic", name) || (id != [16]byte{} && fieldIs(s, "TopicID", id))
	})
}

func fieldIs(s reflect.Value, name string, want any) bool {
	f := reflect.Indirect(s.FieldByName(name))
	return f.IsValid() && f.Type() == reflect.TypeOf(want) && f.Interface() == want
}

// setErrorCode sets the error code fields at one nesting level of resp: the outermost level at which the
// response's version encodes any. It returns false if that version has no such field.
func setErrorCode(resp kmsg.Response, code int16) bool {
	all := levels(resp)
	switch kmsg.Key(resp.Key()) {
	case kmsg.Fetch, kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.Metadata:
		all = all[1:] // skip the top-level code, which in these APIs concerns the session or the connection
	}
	for _, level := range all {
		setErrorCodes(level, ^code)
		other := resp.AppendTo(nil)
		setErrorCodes(level, code)
		if !bytes.Equal(other, resp.AppendTo(nil)) {
			removeResults(level)
			return true
		}
	}
	return false
}

func setErrorCodes(structs []reflect.Value, code int16) {
	for _, s := range structs {
		if f := s.FieldByName("ErrorCode"); f.IsValid() {
			f.SetInt(int64(code))
		}
	}
}

// removeResults clears the offsets and records in a response's partitions, because a real error response has
// none.
func removeResults(structs []reflect.Value) {
	for _, s := range structs {
		switch p := s.Addr().Interface().(type) {
		case *kmsg.ProduceResponseTopicPartition:
			p.BaseOffset = -1
		case *kmsg.FetchResponseTopicPartition:
			p.RecordBatches = []byte{}
		case *kmsg.ShareFetchResponseTopicPartition:
			p.Records = []byte{}
			p.AcquiredRecords = nil
		}
	}
}

// Failure is an error code in a response. Topic and Message are empty if the response has none for it.
type Failure struct {
	Code           int16
	Topic, Message string
}

// Failures returns the errors at all nesting levels of a response.
func Failures(resp kmsg.Response) []Failure {
	return appendFailures(nil, reflect.ValueOf(resp).Elem(), "")
}

// appendFailures adds the errors in a struct. topic is the one that the enclosing structs name.
func appendFailures(all []Failure, s reflect.Value, topic string) []Failure {
	topic = cmp.Or(textField(s, "Topic"), topic)
	if code := s.FieldByName("ErrorCode"); code.CanInt() && code.Int() != 0 {
		all = append(all, Failure{int16(code.Int()), topic, textField(s, "ErrorMessage")})
	}
	for _, field := range s.Fields() {
		for i := 0; isStructArray(field.Type()) && i < field.Len(); i++ {
			all = appendFailures(all, field.Index(i), topic)
		}
	}
	return all
}

func textField(s reflect.Value, name string) string {
	if f := reflect.Indirect(s.FieldByName(name)); f.Kind() == reflect.String {
		return f.String()
	}
	return ""
}
