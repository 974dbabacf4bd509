package protoschema

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// printer writes .proto text in the layout of Confluent's registry. Every byte counts, even the indentation of an
// empty line, because the GUID of a schema is a hash of this text.
type printer struct {
	out     strings.Builder
	depth   int
	midLine bool
}

func printFile(file *decl) (string, error) {
	var p printer
	switch file.label {
	case "":
	case "proto2", "proto3":
		p.write("syntax = ", quote(file.label), ";", "\n")
	default:
		p.write("edition = ", quote(file.label), ";", "\n")
	}
	if file.name != "" {
		p.write("package ", file.name, ";", "\n")
	}
	section(&p, 0, file.all(kindImport, kindPublic), p.decl)
	section(&p, 0, file.options, p.optionStatement)
	section(&p, 0, file.all(kindMessage, kindEnum), p.decl)
	section(&p, 0, file.all(kindExtend), p.decl)
	section(&p, 0, file.all(kindService), p.decl)
	if p.full() {
		return "", errExpanded
	}
	return p.out.String(), nil
}

func (p *printer) full() bool { return p.out.Len() > expandedMaxBytes }

// write indents each line. The end of a line must be a part of its own.
func (p *printer) write(parts ...string) {
	for _, part := range parts {
		if p.full() {
			return
		}
		if !p.midLine {
			p.out.WriteString(strings.Repeat("  ", p.depth))
		}
		p.out.WriteString(part)
		p.midLine = part != "\n"
	}
}

// section writes a line end and the items, if there are any. That makes an empty line between two sections.
func section[E any](p *printer, indent int, items []E, write func(E)) {
	if len(items) > 0 {
		p.write("\n")
	}
	p.depth += indent
	for _, item := range items {
		write(item)
	}
	p.depth -= indent
}

// enclose writes items between brackets, each on its own line.
func enclose[E any](p *printer, opening, closing string, items []E, write func(E)) {
	p.write(opening, "\n")
	p.depth++
	for i, item := range items {
		write(item)
		if i < len(items)-1 {
			p.write(",")
		}
		p.write("\n")
	}
	p.depth--
	p.write(closing)
}

func (p *printer) decl(d *decl) {
	number := strconv.FormatInt(d.number, 10)
	switch d.kind {
	case kindImport, kindPublic:
		p.write(string(d.kind), " ", quote(d.name), ";")
	case kindField:
		p.write(d.typeText(), " ", d.name, " = ", number)
		p.brackets(d.options, ";")
	case kindEnumValue:
		p.write(d.name, " = ", number)
		p.brackets(d.options, ";")
	case kindReserved, kindExtensions:
		p.write(string(d.kind), " ", spansText(d.spans))
		p.brackets(d.options, ";")
	case kindMethod:
		p.write("rpc ", d.name, " (", d.children[0].typeText(), ") returns (", d.children[1].typeText(), ")")
		if len(d.options) > 0 {
			p.body(&decl{options: d.options})
		}
		p.write(";")
	case kindGroup:
		p.write(strings.TrimSpace(d.label+" group"), " ", d.name, " = ", number)
		p.brackets(d.fieldOptions, "")
		p.body(d)
	case kindEnum:
		p.enum(d)
	default:
		p.write(string(d.kind), " ", d.name)
		p.body(d)
	}
	p.write("\n")
}

func (p *printer) body(d *decl) {
	p.write(" {")
	section(p, 1, d.all(kindReserved), p.decl)
	section(p, 1, d.options, p.optionStatement)
	typesBefore, typesAfter := d.splitTypes()
	section(p, 1, typesBefore, p.decl)
	for _, k := range []kind{kindField, kindOneof, kindGroup, kindExtensions, kindExtend, kindMethod} {
		section(p, 1, d.all(k), p.decl)
	}
	section(p, 1, typesAfter, p.decl)
	p.write("}")
}

// enum writes a body without empty lines.
func (p *printer) enum(d *decl) {
	p.write("enum ", d.name, " {")
	if len(d.children)+len(d.options) > 0 {
		p.write("\n")
	}
	p.depth++
	for _, reserved := range d.all(kindReserved) {
		p.decl(reserved)
	}
	for _, o := range d.options {
		p.optionStatement(o)
	}
	for _, symbol := range d.all(kindEnumValue) {
		p.decl(symbol)
	}
	p.depth--
	p.write("}")
}

// typeText returns the label and the type of a field.
func (d *decl) typeText() string {
	if d.keyType != "" {
		return "map<" + d.keyType + ", " + d.typeName + ">"
	}
	return strings.TrimSpace(d.label + " " + d.typeName)
}

func spansText(spans []span) string {
	var texts []string
	for _, s := range spans {
		text := strconv.FormatInt(s.first, 10)
		switch {
		case s.name != "":
			text = s.name
		case s.isRange && s.last >= int64(protowire.MaxValidNumber):
			text += " to max"
		case s.isRange:
			text += " to " + strconv.FormatInt(s.last, 10)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func (p *printer) brackets(options []option, end string) {
	if len(options) == 1 {
		p.write(" [")
		p.option(options[0])
		p.write("]")
	} else if len(options) > 1 {
		enclose(p, " [", "]", options, p.option)
	}
	p.write(end)
}

func (p *printer) optionStatement(o option) {
	p.write("option ")
	p.option(o)
	p.write(";", "\n")
}

func (p *printer) option(o option) {
	if o.custom {
		p.write("(", o.name, ")")
	} else {
		p.write(o.name)
	}
	for _, name := range o.path {
		p.write(".", name)
	}
	p.write(" = ")
	p.value(o.value)
}

func (p *printer) value(v value) {
	switch v := v.(type) {
	case scalar:
		p.write(string(v))
	case list:
		enclose(p, "[", "]", v, p.value)
	case aggregate:
		enclose(p, "{", "}", v, func(m member) {
			p.write(m.name, ": ")
			p.value(m.value)
		})
	}
}

// withoutExtensions returns a copy without extensions, their ranges, and custom options other than Confluent's.
func withoutExtensions(d *decl) *decl {
	isForeign := func(o option) bool { return o.custom && !strings.HasPrefix(o.name, "confluent.") }
	result := *d
	result.options = slices.DeleteFunc(slices.Clone(d.options), isForeign)
	result.fieldOptions = slices.DeleteFunc(slices.Clone(d.fieldOptions), isForeign)
	result.children = nil
	for _, child := range d.children {
		if child.kind != kindExtend && child.kind != kindExtensions {
			result.add(withoutExtensions(child))
		}
	}
	return &result
}
