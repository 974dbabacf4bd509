package protoschema

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
)

// kind is the keyword of a declaration, if it has one.
type kind string

const (
	kindFile       kind = "file"
	kindImport     kind = "import"
	kindPublic     kind = "import public"
	kindMessage    kind = "message"
	kindField      kind = "field"
	kindGroup      kind = "group"
	kindOneof      kind = "oneof"
	kindEnum       kind = "enum"
	kindEnumValue  kind = "value"
	kindReserved   kind = "reserved"
	kindExtensions kind = "extensions"
	kindExtend     kind = "extend"
	kindService    kind = "service"
	kindMethod     kind = "rpc"
)

// decl is a file or a declaration in it, as its source spells it. A descriptor lacks that spelling, which is part of
// a schema's identity in Confluent's registry.
type decl struct {
	kind kind
	// name is the package of a file, the path of an import, and the message of an extend block.
	name string
	// label is the syntax or edition of a file, and "stream" or empty for the two fields that are a method's children.
	label string
	// For map<K, V>, keyType is K and typeName is V.
	keyType, typeName string
	number            int64
	spans             []span
	options           []option
	// fieldOptions has the options in the brackets of a group, which is both a field and a message.
	fieldOptions []option
	children     []*decl
	// leading is the number of nested messages that are printed before the fields.
	leading int

	// symbols.add sets the rest.
	file *decl
	// scope is the full name from which the names in this declaration are resolved.
	scope string
	// asMap is the field map<K, V> that a message stands for, if it is the entry type of a map.
	asMap *decl
}

// span is an item of a reserved or extensions statement: a number, a range with its end, or a name with its quotes.
type span struct {
	first, last int64
	isRange     bool
	name        string
}

// option is `name = value`. For `(a).b.(c)`, the name is a, and the path has b and (c).
type option struct {
	name   string
	custom bool
	path   []string
	value  value
}

// value is a scalar, a list or an aggregate.
type value any

type (
	// scalar is a number, a word, or a string with its quotes.
	scalar string
	list   []value
	// aggregate is a message. Each of its members has another name.
	aggregate []member
	member    struct {
		name  string
		value value
	}
)

// all returns a new slice with the children of some kinds, in the order of those kinds.
func (d *decl) all(kinds ...kind) (found []*decl) {
	for _, k := range kinds {
		for _, child := range d.children {
			if child.kind == k {
				found = append(found, child)
			}
		}
	}
	return found
}

// scalarType returns zero for the name of a message or an enum.
func scalarType(name string) fieldType {
	if name != strings.ToLower(name) || name == "message" || name == "enum" || name == "group" {
		return 0
	}
	return fieldType(descriptorpb.FieldDescriptorProto_Type_value["TYPE_"+strings.ToUpper(name)])
}

// symbols has the messages, groups, enums and extension fields of a schema and its references by their full names.
type symbols map[string]*decl

func (s symbols) addFile(file *decl) { s.add(file, file, file.name) }

func (s symbols) add(d, file *decl, scope string) {
	if d.kind == kindMessage || d.kind == kindEnum || d.kind == kindGroup {
		scope = join(scope, d.name)
		s[scope] = d
	}
	d.file = file
	d.scope = scope
	if slices.ContainsFunc(d.options, func(o option) bool { return o.name == "map_entry" && o.value == scalar("true") }) {
		d.asMap = entryAsMap(d)
	}
	for _, child := range d.children {
		if d.kind == kindExtend {
			s[join(scope, child.name)] = child
		}
		s.add(child, file, scope)
	}
}

// entryAsMap returns nil unless a message has only the fields 1 and 2.
func entryAsMap(d *decl) *decl {
	fields := byNumber(d.all(kindField))
	if fields[1] == nil || fields[2] == nil || len(d.children) != 2 {
		return nil
	}
	return &decl{kind: kindField, keyType: fields[1].typeName, typeName: fields[2].typeName, scope: d.scope}
}

// find returns nil if the name is not defined. Like Confluent's registry, it searches all references and built-in
// files, whether they are imported or not.
func (s symbols) find(scope, name string, kinds ...kind) (found *decl) {
	_, ok := lookUp(scope, name, func(fullName string) bool {
		found = s[fullName]
		if found == nil {
			found = builtInSymbols()[fullName]
		}
		return found != nil && slices.Contains(kinds, found.kind)
	})
	if !ok {
		return nil
	}
	return found
}

// findType also returns nil for a scalar type.
func (s symbols) findType(scope, name string) *decl {
	if scalarType(name) != 0 {
		return nil
	}
	return s.find(scope, name, kindMessage, kindEnum, kindGroup)
}

// withMapType returns the field map<K, V> for a field whose type is an entry type, and otherwise the field itself.
func (s symbols) withMapType(field *decl) *decl {
	if target := s.findType(field.scope, field.typeName); field.keyType == "" && target != nil && target.asMap != nil {
		return target.asMap
	}
	return field
}

func byNumber(fields []*decl) map[int64]*decl {
	index := map[int64]*decl{}
	for _, field := range fields {
		index[field.number] = field
	}
	return index
}

func byName(decls []*decl) map[string]*decl {
	index := map[string]*decl{}
	for _, d := range decls {
		index[d.name] = d
	}
	return index
}

// add appends a child and returns it.
func (d *decl) add(child *decl) *decl {
	d.children = append(d.children, child)
	return child
}

func isProto2(syntax string) bool { return syntax == "" || syntax == "proto2" }

// groupBy returns the groups in the order of their first items.
func groupBy[E any](items []E, key func(E) string) (groups [][]E) {
	places := map[string]int{}
	for _, item := range items {
		k := key(item)
		if _, ok := places[k]; !ok {
			places[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[places[k]] = append(groups[places[k]], item)
	}
	return groups
}

// gather joins the members that have the same name into one list, which it passes through a filter.
func gather(members []member, filter func(list) list) (result aggregate) {
	for _, same := range groupBy(members, func(m member) string { return m.name }) {
		if len(same) == 1 {
			result = append(result, same[0])
			continue
		}
		var items list
		for _, m := range same {
			if more, ok := m.value.(list); ok {
				items = append(items, more...)
			} else {
				items = append(items, m.value)
			}
		}
		result = append(result, member{same[0].name, filter(items)})
	}
	return result
}

func isEmptyList(m member) bool {
	items, ok := m.value.(list)
	return ok && len(items) == 0
}
