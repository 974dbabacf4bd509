package wiretap

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FirstError returns the first nonzero error code in a response, or 0. It checks a struct's own code before
// those of the structs nested in it.
func FirstError(resp kmsg.Response) int16 { return firstError(reflect.ValueOf(resp).Elem()) }

func firstError(v reflect.Value) (code int16) {
	if f := v.FieldByName("ErrorCode"); f.IsValid() {
		code = int16(f.Int())
	}
	for i := range v.NumField() {
		if f := v.Field(i); f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct {
			for k := 0; k < f.Len() && code == 0; k++ {
				code = firstError(f.Index(k))
			}
		}
	}
	return code
}
