package model

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
)

// Same fails the seed unless got and want are equal, as [Diff] defines it.
func (t *T) Same(what string, got, want any, ignored ...string) {
	if diff := Diff(got, want, ignored...); diff != "" {
		t.Fatalf("%s: %s", what, diff)
	}
}

// Diff compares two values field by field, including the unexported fields. It describes one difference, such as
// ".Topics[2].ID is 7, want 9", or returns "" if there is none. Use it to compare reloaded state with the
// original: a comparison of their encodings misses every field that the encoder omits.
//
// Nil slices and maps equal empty ones. Functions are skipped, and so are the fields that ignored lists as
// "Type.Field". The values must have no cycles.
func Diff(got, want any, ignored ...string) string {
	return differ(ignored).values(reflect.ValueOf(got), reflect.ValueOf(want))
}

// differ holds the names of the ignored fields.
type differ []string

func (d differ) values(got, want reflect.Value) string {
	if !got.IsValid() || !want.IsValid() {
		return unequal("is present:", got.IsValid(), want.IsValid())
	}
	if got.Type() != want.Type() {
		return unequal("has the type", got.Type(), want.Type())
	}
	switch got.Kind() {
	case reflect.Func:
		return ""
	case reflect.Pointer, reflect.Interface:
		return d.values(got.Elem(), want.Elem())
	case reflect.Struct:
		return d.fields(got, want)
	case reflect.Slice, reflect.Array:
		return d.elements(got, want)
	case reflect.Map:
		return d.entries(got, want)
	}
	if got.Equal(want) {
		return ""
	}
	return fmt.Sprintf(" is %v, want %v", got, want)
}

func unequal[V comparable](verb string, got, want V) string {
	if got == want {
		return ""
	}
	return fmt.Sprintf(" %s %v, want %v", verb, got, want)
}

func (d differ) fields(got, want reflect.Value) string {
	for i := range got.NumField() {
		if len(d) > 0 && slices.Contains(d, got.Type().Name()+"."+got.Type().Field(i).Name) {
			continue
		}
		if diff := d.values(got.Field(i), want.Field(i)); diff != "" {
			return "." + got.Type().Field(i).Name + diff
		}
	}
	return ""
}

func (d differ) elements(got, want reflect.Value) string {
	for i := range min(got.Len(), want.Len()) {
		if diff := d.values(got.Index(i), want.Index(i)); diff != "" {
			return fmt.Sprintf("[%d]%s", i, diff)
		}
	}
	return unequal("has the length", got.Len(), want.Len())
}

// entries returns the difference that sorts first, so that the result does not depend on the order of a map.
func (d differ) entries(got, want reflect.Value) (first string) {
	for key, value := range want.Seq2() {
		if diff := d.values(got.MapIndex(key), value); diff != "" {
			diff = fmt.Sprintf("[%v]%s", key, diff)
			first = min(cmp.Or(first, diff), diff)
		}
	}
	return cmp.Or(first, unequal("has the length", got.Len(), want.Len()))
}
