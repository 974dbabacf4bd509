package avroschema

import "strings"

// split returns the parts of a name that appears in a namespace.
func split(name, enclosing string) (namespace, simple string) {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return name[:dot], name[dot+1:]
	}
	return enclosing, name
}

func join(namespace, simple string) string {
	if namespace == "" {
		return simple
	}
	return namespace + "." + simple
}

func simpleName(name string) string {
	_, simple := split(name, "")
	return simple
}

// definedName returns the parts of the name that a record, an enum or a fixed defines.
func definedName(definition members, enclosing string) (namespace, simple string) {
	if own, ok := definition.get("namespace").(string); ok {
		enclosing = own
	}
	name, _ := definition.get("name").(string)
	return split(name, enclosing)
}

func compareFullNames(a, b, enclosing string) int {
	aSpace, aName := split(a, enclosing)
	bSpace, bName := split(b, enclosing)
	if aSpace == bSpace {
		return strings.Compare(aName, bName)
	}
	return strings.Compare(join(aSpace, aName), join(bSpace, bName))
}

// shorten leaves out the enclosing namespace, unless the name would then look like one of Avro's own types.
func shorten(name, enclosing string) string {
	namespace, simple := split(name, enclosing)
	isBuiltIn := isPrimitive(simple) || definingKeys[simple] != "" || simple == "union"
	if namespace == enclosing && !isBuiltIn {
		return simple
	}
	return name
}
