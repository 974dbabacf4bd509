package avroschema

import "slices"

// members is a JSON object with an order.
type members struct {
	names  []string
	values []any
}

func membersOf(o object, names []string) members {
	m := members{names, make([]any, len(names))}
	for i, name := range names {
		m.values[i] = o[name]
	}
	return m
}

func (m members) has(name string) bool { return slices.Contains(m.names, name) }

func (m members) get(name string) any {
	if i := slices.Index(m.names, name); i >= 0 {
		return m.values[i]
	}
	return nil
}

func (m *members) add(name string, value any) {
	m.names = append(m.names, name)
	m.values = append(m.values, value)
}

func (m *members) addIf(condition bool, name string, value any) {
	if condition {
		m.add(name, value)
	}
}

func (m *members) addAll(other members) {
	m.names = append(m.names, other.names...)
	m.values = append(m.values, other.values...)
}

func (m members) without(names ...string) (rest members) {
	for i, name := range m.names {
		rest.addIf(!slices.Contains(names, name), name, m.values[i])
	}
	return rest
}

// sorted returns a copy that is written with sorted keys at all levels.
func (m members) sorted() members {
	o := unordered(m).(object)
	return membersOf(o, sortedKeys(o))
}

// unordered returns a copy of a tree with an object in place of all members.
func unordered(v any) any {
	switch v := v.(type) {
	case members:
		o := make(object, len(v.names))
		for i, name := range v.names {
			o[name] = unordered(v.values[i])
		}
		return o
	case []any:
		return mapped(v, unordered)
	}
	return v
}

func mapped[From, To any](items []From, convert func(From) To) []To {
	result := make([]To, len(items))
	for i, item := range items {
		result[i] = convert(item)
	}
	return result
}
