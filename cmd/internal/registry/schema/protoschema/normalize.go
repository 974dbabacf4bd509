package protoschema

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// normalizer copies declarations into Confluent's normal form: names are in full, entry types become map<K, V>, and
// imports, options, fields, enum values and ranges are sorted. Messages, enums and services keep their order.
type normalizer struct {
	symbols symbols
	// keepEntries leaves the entry types of maps declared.
	keepEntries bool
	// lossless keeps what has a meaning: the digits of a number, an enum's first value, and the order of its aliases.
	lossless  bool
	nameBytes int
	// err is the first type that is not defined, or a limit.
	err error
}

func (n *normalizer) file(d *decl) *decl {
	file := n.decl(d)
	if isProto2(file.label) {
		file.label = ""
	}
	return file
}

func (n *normalizer) decl(source *decl) *decl {
	d := *source
	d.options = n.options(d.scope, d.options)
	d.fieldOptions = n.options(d.scope, d.fieldOptions)
	d.children = nil
	switch d.kind {
	case kindField:
		n.field(&d)
	case kindExtend:
		d.name = n.fullName(d.scope, d.name)
	}
	for _, child := range source.children {
		isEmptyBlock := (child.kind == kindOneof || child.kind == kindExtend) && len(child.children) == 0
		becomesMap := child.asMap != nil && !n.keepEntries
		if n.err == nil && !isEmptyBlock && !becomesMap {
			d.add(n.decl(child))
		}
	}
	d.children = n.arranged(&d)
	return &d
}

// arranged returns the children of a declaration in their normal order.
func (n *normalizer) arranged(d *decl) []*decl {
	numbered := d.all(kindField, kindGroup, kindEnumValue)
	switch {
	case d.kind != kindEnum:
		sortBy(numbered, numberOf)
	case !n.lossless:
		sortBy(numbered, nameOf)
		sortBy(numbered, numberOf)
	case len(numbered) > 0:
		sortBy(numbered[1:], numberOf)
	}
	oneofs := d.all(kindOneof)
	for _, oneof := range oneofs {
		if fields := oneof.all(kindField, kindGroup); len(fields) > 0 {
			oneof.number = fields[0].number
		}
	}
	sortBy(oneofs, numberOf)
	imports := d.all(kindImport, kindPublic)
	sortBy(imports, nameOf)
	imports = slices.CompactFunc(imports, func(a, b *decl) bool { return a.kind == b.kind && a.name == b.name })
	var extends []*decl
	for _, blocks := range groupBy(d.all(kindExtend), nameOf) {
		for _, block := range blocks[1:] {
			blocks[0].children = append(blocks[0].children, block.children...)
		}
		sortBy(blocks[0].children, numberOf)
		extends = append(extends, blocks[0])
	}
	ranges := splitSpans(d.all(kindReserved, kindExtensions))
	return slices.Concat(imports, numbered, oneofs, extends, ranges, d.all(kindMessage, kindEnum, kindService, kindMethod))
}

func nameOf(d *decl) string  { return d.name }
func numberOf(d *decl) int64 { return d.number }

// splitSpans returns one statement for each span, with the numbers before the names.
func splitSpans(statements []*decl) (split []*decl) {
	for _, d := range statements {
		for _, s := range d.spans {
			s.isRange = s.first != s.last
			split = append(split, &decl{kind: d.kind, spans: []span{s}, options: d.options})
		}
	}
	slices.SortStableFunc(split, func(a, b *decl) int {
		x, y := a.spans[0], b.spans[0]
		return cmp.Or(cmp.Compare(x.name, y.name), cmp.Compare(x.first, y.first), cmp.Compare(x.last, y.last))
	})
	return split
}

func (n *normalizer) field(d *decl) {
	if !n.keepEntries {
		typed := n.symbols.withMapType(d)
		d.keyType = typed.keyType
		d.typeName = typed.typeName
		d.scope = typed.scope
	}
	// Confluent's registry accepts a map whose value has an unknown type.
	if d.keyType == "" || n.symbols.findType(d.scope, d.typeName) != nil {
		d.typeName = n.fullName(d.scope, d.typeName)
	}
}

func (n *normalizer) fullName(scope, name string) string {
	if target := n.symbols.findType(scope, name); target != nil {
		n.spend(target.scope)
		return "." + target.scope
	}
	if scalarType(name) == 0 && n.err == nil {
		n.err = fmt.Errorf("%s uses the type %.1024q, which is not defined or imported", cmp.Or(scope, "it"), name)
	}
	return name
}

func (n *normalizer) spend(name string) {
	n.nameBytes += len(name)
	if n.nameBytes > expandedMaxBytes {
		n.err = errExpanded
	}
}

// extension returns nil and the name itself if there is no such extension.
func (n *normalizer) extension(scope, name string) (field *decl, fullName string) {
	n.spend(scope)
	if n.err == nil {
		field = n.symbols.find(scope, name, kindField)
	}
	if field == nil {
		return nil, name
	}
	return field, join(field.scope, field.name)
}

// options writes each custom option that has a definition as one aggregate, unless it is repeated.
func (n *normalizer) options(scope string, written []option) (result []option) {
	options := slices.Clone(written)
	single := map[string]bool{}
	for i, o := range options {
		if !o.custom {
			continue
		}
		if field, name := n.extension(scope, o.name); field != nil {
			options[i] = option{name: name, custom: true, value: nest(o.path, o.value)}
			single[name] = field.label != "repeated"
		}
	}
	sortBy(options, func(o option) string { return o.name })
	for _, same := range groupBy(options, func(o option) string { return fmt.Sprint(o.name, o.custom) }) {
		if same[0].custom && single[same[0].name] {
			same = []option{merged(same)}
		}
		for _, o := range same {
			o.value = n.value(scope, o.value)
			result = append(result, o)
		}
	}
	return result
}

func nest(path []string, v value) value {
	for _, name := range slices.Backward(path) {
		if name[0] == '(' {
			name = "[" + strings.Trim(name, "(.)") + "]"
		}
		v = aggregate{{name, v}}
	}
	return v
}

// merged joins the aggregates of one option. Of scalars, the last one counts.
func merged(options []option) option {
	last := options[len(options)-1]
	var members []member
	for _, o := range options {
		more, ok := o.value.(aggregate)
		if !ok {
			return last
		}
		members = append(members, more...)
	}
	last.value = gather(members, func(items list) (distinct list) {
		for _, same := range groupBy(items, func(v value) string { return fmt.Sprint(v) }) {
			distinct = append(distinct, same[0])
		}
		return distinct
	})
	return last
}

func (n *normalizer) value(scope string, v value) value {
	switch v := v.(type) {
	case list:
		items := make(list, len(v))
		for i, item := range v {
			items[i] = n.value(scope, item)
		}
		if len(items) == 1 {
			return items[0]
		}
		return items
	case aggregate:
		members := slices.DeleteFunc(slices.Clone(v), isEmptyList)
		for i, m := range members {
			if m.name[0] == '[' {
				_, name := n.extension(scope, strings.Trim(m.name, "[]"))
				m.name = "[" + name + "]"
			}
			members[i] = member{m.name, n.value(scope, m.value)}
		}
		sortBy(members, func(m member) string { return m.name })
		return members
	}
	written := string(v.(scalar))
	normal := normalNumber(written)
	if n.lossless && isRounded(written, normal) {
		return v
	}
	return scalar(normal)
}

func isRounded(written, normal string) bool {
	_, isInteger := new(big.Int).SetString(written, 0)
	before, _ := strconv.ParseFloat(written, 64) // 0 for a word or a string, which normalizing leaves alone
	after, _ := strconv.ParseFloat(normal, 64)
	return !isInteger && before != after
}

// normalNumber writes a number in decimal, with at most three digits after the point, and leaves other scalars alone.
// Java reads a number with 32 bits if it has an exponent or if that loses no digit, and then prints it with 64 bits.
func normalNumber(text string) string {
	if strings.IndexAny(text, "-0123456789") != 0 {
		return text
	}
	if integer, ok := new(big.Int).SetString(text, 0); ok {
		return integer.String()
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsInf(number, 0) {
		return text
	}
	short, err := strconv.ParseFloat(text, 32)
	if err == nil && (strings.ContainsAny(text, "eE") || floatLiteral(short, 32) == floatLiteral(number, 64)) {
		number = short
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(number, 'f', 3, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
