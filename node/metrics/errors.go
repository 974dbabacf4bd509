package metrics

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
)

// The range of error codes. The lowest is UNKNOWN_SERVER_ERROR, and the highest leaves room beyond Kafka's list.
const codeMin, codeMax = -1, 158

// ErrorCount says how often the responses of an API had an error code.
type ErrorCount struct {
	API   kmsg.Key
	Code  int16
	Count int64
}

// Errors counts the error codes in a node's responses. A response may have many, such as one for each partition.
type Errors struct {
	counts  [kmsg.MaxKey + 1][codeMax - codeMin + 1]task.Int64
	layouts [kmsg.MaxKey + 1]task.Published[layout] // each is computed for the API's first response
}

// Add counts a code, unless it is 0.
func (e *Errors) Add(api kmsg.Key, code int16) {
	if code == 0 {
		return
	}
	if code < codeMin || code > codeMax {
		code = codeMin // as clients read it
	}
	e.counts[api][code-codeMin].Add(1)
}

// AddResponse counts all error codes in a response, which must be one of kmsg's structs.
func (e *Errors) AddResponse(resp kmsg.Response) {
	api := kmsg.Key(resp.Key())
	v := reflect.ValueOf(resp).Elem()
	l := e.layouts[api].Load()
	if l == nil || l.of != v.Type() {
		l = layoutOf(v.Type())
		e.layouts[api].Store(l)
	}
	e.addStruct(resp, v, l)
}

func (e *Errors) addStruct(resp kmsg.Response, v reflect.Value, l *layout) {
	for _, field := range l.codes {
		if code := v.Field(field).Int(); code != 0 && sendsCodeOf(l.of, resp.GetVersion()) {
			e.Add(kmsg.Key(resp.Key()), int16(code))
		}
	}
	for _, nested := range l.lists {
		list := v.Field(nested.field)
		for i := range list.Len() {
			e.addStruct(resp, list.Index(i), nested.element)
		}
	}
}

// sendsCodeOf reports whether a version of a response has a struct's error code. Handlers fill in the codes of these structs
// whatever the version, often as a copy of another code.
func sendsCodeOf(t reflect.Type, version int16) bool {
	switch t {
	case reflect.TypeFor[kmsg.ElectLeadersResponse]():
		return version >= 1
	case reflect.TypeFor[kmsg.OffsetFetchResponse]():
		return version >= 2
	case reflect.TypeFor[kmsg.DescribeLogDirsResponse](), reflect.TypeFor[kmsg.LeaveGroupResponseMember]():
		return version >= 3
	case reflect.TypeFor[kmsg.UpdateFeaturesResponseResult]():
		return version <= 1
	}
	return true
}

// Count returns one counter.
func (e *Errors) Count(api kmsg.Key, code int16) int64 { return e.counts[api][code-codeMin].Load() }

// Read returns the counters that are not 0.
func (e *Errors) Read() (list []ErrorCount) {
	for api := range kmsg.Key(len(e.counts)) {
		for code := int16(codeMin); code <= codeMax; code++ {
			if n := e.Count(api, code); n > 0 {
				list = append(list, ErrorCount{api, code, n})
			}
		}
	}
	return list
}

// layout says where a struct has error codes. Finding them by reflection covers every API, including future ones.
type layout struct {
	of    reflect.Type
	codes []int // the indexes of the fields
	lists []listLayout
}

type listLayout struct {
	field   int
	element *layout
}

func layoutOf(t reflect.Type) *layout {
	l := &layout{of: t}
	for i := range t.NumField() {
		f := t.Field(i)
		switch {
		case f.Type.Kind() == reflect.Int16 && strings.HasSuffix(f.Name, "ErrorCode"):
			// CreateTopics uses ConfigErrorCode to withhold the settings of a topic that it did create.
			if f.Name != "ConfigErrorCode" {
				l.codes = append(l.codes, i)
			}
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if element := layoutOf(f.Type.Elem()); len(element.codes)+len(element.lists) > 0 {
				l.lists = append(l.lists, listLayout{i, element})
			}
		}
	}
	return l
}
