package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"strings"
)

// unknownFields has the members of a JSON object for which its struct has no field. Metadata and rules keep them,
// because a newer client or a user's own tool may read them back.
type unknownFields map[string]json.RawMessage

// decode fills a struct, which must not have an UnmarshalJSON of its own, and keeps the other members.
func (u *unknownFields) decode(text []byte, known any) error {
	knownErr := json.Unmarshal(text, known)
	err := json.Unmarshal(text, u)

	for field := range reflect.TypeOf(known).Elem().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		maps.DeleteFunc(*u, func(member string, _ json.RawMessage) bool { return strings.EqualFold(member, name) })
	}
	return cmp.Or(knownErr, err)
}

// encode writes the fields of a struct, and then the other members.
func (u unknownFields) encode(known any) []byte {
	object := encode(known)
	if len(u) == 0 {
		return object
	}
	others := encode(map[string]json.RawMessage(u))
	if string(object) == "{}" {
		return others
	}
	return append(append(object[:len(object)-1], ','), others[1:]...)
}
