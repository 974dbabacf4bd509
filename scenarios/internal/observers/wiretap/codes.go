package wiretap

import (
	"cmp"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FirstError returns the first nonzero error code in a response, or 0. It checks a struct's own code before
// those of the structs nested in it.
func FirstError(resp kmsg.Response) int16 { return cmp.Or(Errors(resp)...) }

// Errors returns all nonzero error codes in a response.
func Errors(resp kmsg.Response) []int16 { return appendErrors(nil, reflect.ValueOf(resp).Elem()) }

func appendErrors(codes []int16, v reflect.Value) []int16 {
	for i := range v.NumField() {
		if f := v.Field(i); f.Kind() == reflect.Int16 && f.Int() != 0 {
			if name := v.Type().Field(i).Name; name == "ErrorCode" || name == "AcknowledgeErrorCode" {
				codes = append(codes, int16(f.Int()))
			}
		}
	}
	for i := range v.NumField() {
		if f := v.Field(i); f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct {
			for k := range f.Len() {
				codes = appendErrors(codes, f.Index(k))
			}
		}
	}
	return codes
}
