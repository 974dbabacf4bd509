package main

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fields maps each compared field of a response to its value. The keys are paths such as
// Topics[~t].Partitions[0].ErrorCode.
type fields map[string]string

const uuidLength = 36

var (
	// ignored names the fields that are never compared: encoding details, throttle times, free text, and values
	// that identify the broker.
	ignored = strings.Fields("Version UnknownTags ThrottleMillis ErrorMessage AcknowledgeErrorMessage Documentation Host Port ClusterID Dir")
	// presenceOnly fields are compared only for whether they are set.
	presenceOnly = strings.Fields("SessionID ProducerID LogAppendTime TotalBytes UsableBytes")
	// labels names the fields that identify an element of a list. Elements are matched by the first of these
	// fields that they have, and by position only if they have none.
	labels = strings.Fields("Topic Partition Group GroupID Name Key ResourceName TransactionalID User Mechanism")
	// uuidSuffix matches the UUID at the end of a generated member ID.
	uuidSuffix = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// flatten returns a response's fields by path. For a struct with a nonzero error code, it includes only that
// code and the struct's list fields.
func flatten(resp kmsg.Response, skip ...string) fields {
	if resp == nil {
		return fields{"Connection": "closed"}
	}
	f := fields{}
	f.walk("", "", reflect.ValueOf(resp), slices.Concat(ignored, skip))
	return f
}

func (f fields) walk(path, name string, v reflect.Value, skip []string) {
	v = reflect.Indirect(v)
	switch {
	case slices.Contains(skip, name):
	case !v.IsValid():
		f[path] = "null"
	case name == "ErrorCode" || name == "AcknowledgeErrorCode":
		f[path] = "NONE"
		if e := kerr.TypedErrorForCode(int16(v.Int())); e != nil {
			f[path] = e.Message
		}
	case name == "RecordBatches" || name == "Records":
		f[path] = describeBatches(v.Bytes())
	case slices.Contains(presenceOnly, name):
		f[path] = fmt.Sprint("set:", v.Int() > 0 || (v.Int() == 0 && name == "ProducerID"))
	case v.Kind() == reflect.Array:
		f[path] = fmt.Sprint("set:", !v.IsZero())
	case v.Kind() == reflect.Struct:
		code := v.FieldByName("ErrorCode")
		for i := range v.NumField() {
			if n := v.Type().Field(i).Name; !code.IsValid() || code.IsZero() || n == "ErrorCode" || isList(v.Field(i)) {
				f.walk(strings.TrimPrefix(path+"."+n, "."), n, v.Field(i), skip)
			}
		}
	case isList(v):
		seen := map[string]int{}
		for i := range v.Len() {
			key := label(v.Index(i), i)
			seen[key]++
			if seen[key] > 1 {
				key += "#" + strconv.Itoa(seen[key])
			}
			f.walk(path+"["+key+"]", "", v.Index(i), skip)
		}
	case v.Kind() == reflect.String:
		f[path] = strconv.Quote(normalize(v.String()))
	default:
		f[path] = fmt.Sprint(v)
	}
}

func isList(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct
}

// normalize removes the parts of a name that differ between runs.
func normalize(s string) string {
	if i := len(s) - uuidLength; i >= 0 && uuidSuffix.MatchString(s[i:]) {
		s = s[:i] + "UUID"
	}
	return strings.ReplaceAll(s, prefix, "~")
}

func label(v reflect.Value, i int) string {
	for _, name := range labels {
		if x := reflect.Indirect(v.FieldByName(name)); x.IsValid() {
			return normalize(fmt.Sprint(x))
		}
	}
	return strconv.Itoa(i)
}

// describeBatches lists the offsets, leader epoch and attributes of each complete batch.
func describeBatches(b []byte) string {
	out := "batches"
	for _, h := range completeBatches(b) {
		out += fmt.Sprintf(" %d+%d/e%d/a%d", h.FirstOffset, h.NumRecords, h.PartitionLeaderEpoch, h.Attributes)
	}
	return out
}

func completeBatches(b []byte) (batches []kmsg.RecordBatch) {
	for len(b) >= 12 {
		var h kmsg.RecordBatch
		n := 12 + int(binary.BigEndian.Uint32(b[8:]))
		if n > len(b) || h.ReadFrom(b[:n]) != nil {
			break
		}
		batches = append(batches, h)
		b = b[n:]
	}
	return batches
}
