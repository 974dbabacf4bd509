package avroschema

import (
	"encoding/json"
	"slices"
	"strconv"
)

// Text follows Java's Avro in names and in the order of properties, so that a schema is the same whether a person or a
// Java serializer sends it. Custom properties are always sorted.
func (p *parsed) Text(normalize bool) string {
	tree, _ := new(jsonReader).read(p.source) // Parse has read it
	text, _ := marshal(printer{normalize}.schema(tree, ""))
	return string(text)
}

// printer rewrites the JSON tree of a schema that Parse has accepted.
type printer struct{ normalize bool }

func (p printer) schema(node any, namespace string) any {
	switch node := node.(type) {
	case string:
		return shorten(node, namespace)
	case []any:
		for i, branch := range node {
			node[i] = p.schema(branch, namespace)
		}
		return node
	}
	return p.object(node.(object), namespace)
}

func (p printer) object(node object, namespace string) any {
	if p.normalize && node["logicalType"] == "decimal" && node["precision"] != nil {
		dropIf(node, "scale", json.Number("0"))
	}
	kind := node["type"].(string)
	switch {
	case isNamed(kind):
		return p.named(kind, node, namespace)
	case kind == "array":
		node["items"] = p.schema(node["items"], namespace)
	case kind == "map":
		node["values"] = p.schema(node["values"], namespace)
	case len(node) == 1:
		return shorten(kind, namespace)
	default:
		node["type"] = shorten(kind, namespace)
	}
	return ordered(node, "type", "items", "values")
}

func (p printer) named(kind string, node object, enclosing string) members {
	namespace, simple := definedName(node, enclosing)
	node["name"], node["namespace"] = simple, namespace
	dropIf(node, "namespace", enclosing)
	p.docAndAliases(node, func(alias string) string { return shorten(alias, namespace) })
	if kind == "record" || kind == "error" {
		fields := node["fields"].([]any)
		for i, f := range fields {
			fields[i] = p.field(f.(object), namespace)
		}
	}
	return ordered(node, "type", "name", "namespace", "doc", "fields", "symbols", "size", "default")
}

func (p printer) field(node object, namespace string) members {
	node["type"] = p.schema(node["type"], namespace)
	dropIf(node, "order", "ascending")
	p.docAndAliases(node, func(alias string) string { return alias })
	if number, ok := node["default"].(json.Number); ok && p.normalize && (node["type"] == "float" || node["type"] == "double") {
		if f, err := number.Float64(); err == nil {
			node["default"] = json.Number(strconv.FormatFloat(f, 'g', -1, 64))
		}
	}
	return ordered(node, "name", "type", "doc", "default", "order", "aliases")
}

func (p printer) docAndAliases(node object, spell func(alias string) string) {
	dropIf(node, "doc", nil)
	if p.normalize {
		dropIf(node, "doc", "")
	}
	aliases, ok := stringList(node["aliases"])
	if !ok {
		return
	}
	for i, alias := range aliases {
		aliases[i] = spell(alias)
	}
	if p.normalize {
		slices.Sort(aliases)
		aliases = slices.Compact(aliases)
	}
	node["aliases"] = aliases
	if len(aliases) == 0 {
		delete(node, "aliases")
	}
}

func dropIf(node object, property string, value any) {
	if node[property] == value {
		delete(node, property)
	}
}

// ordered puts some properties first, and sorts the others.
func ordered(node object, first ...string) members {
	rank := func(name string) int {
		if i := slices.Index(first, name); i >= 0 {
			return i
		}
		return len(first)
	}
	names := sortedKeys(node)
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return membersOf(node, names)
}
