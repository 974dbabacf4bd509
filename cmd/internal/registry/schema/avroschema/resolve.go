package avroschema

import (
	"cmp"
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// comparisonStepsMax bounds a comparison. Each record of the reader can meet each record of the writer.
const comparisonStepsMax = 1_000_000

const tooComplex = "the reader and the writer are too complex to be compared"

// promotions lists the types as which a writer's type can be read.
var promotions = map[string][]string{
	"int":    {"long", "float", "double"},
	"long":   {"float", "double"},
	"float":  {"double"},
	"string": {"bytes"},
	"bytes":  {"string"},
}

// resolve applies the section "Schema Resolution" of the specification. A problem within a named type is reported
// once, with the shortest path through records.
func resolve(reader, writer *shape) (c comparison) {
	c.run(reader, writer)
	return c
}

func (c *comparison) run(reader, writer *shape) {
	c.seen = map[pair]bool{}
	c.compare(reader, writer, nil)
	for len(c.records) > 0 && c.step(1) {
		next := c.records[0]
		c.records = c.records[1:]
		c.fields(next.reader, next.writer, next.at)
	}
	if c.steps > comparisonStepsMax {
		c.report(nil, tooComplex)
	}
}

type pair struct{ reader, writer *shape }

type placedPair struct {
	pair
	at *path
}

type comparison struct {
	// asSpecified is set to depart from Confluent's registry, which drops the leading dot of an alias.
	asSpecified bool

	seen     map[pair]bool // of named types
	records  []placedPair  // whose fields are still to be compared
	steps    int
	problems []schema.Problem
	risks    []schema.Problem // in defaults and logical types, which Confluent's registry does not compare
}

// step counts work, and reports whether to go on.
func (c *comparison) step(n int) bool {
	c.steps += n
	return c.steps <= comparisonStepsMax && len(c.problems) < schema.ProblemsMax
}

func (c *comparison) report(at *path, format string, args ...any) {
	if len(c.problems) < schema.ProblemsMax {
		c.problems = append(c.problems, schema.Problem{Path: at.String(), Reason: fmt.Sprintf(format, args...)})
	}
}

func (c *comparison) warn(at *path, format string, args ...any) {
	if len(c.risks) < schema.ProblemsMax {
		c.risks = append(c.risks, schema.Problem{Path: at.String(), Reason: fmt.Sprintf(format, args...)})
	}
}

func (c *comparison) compare(reader, writer *shape, at *path) {
	switch {
	case !c.step(1):
	case writer.kind == "union":
		for i := 0; i < len(writer.branches) && c.step(0); i++ {
			c.compare(reader, writer.branches[i], at)
		}
	case reader.kind == "union":
		if branch := c.branchFor(reader, writer); branch != nil {
			c.contents(branch, writer, at)
		} else if c.step(0) {
			c.report(at, "the reader's union has no type that can read the writer's %s", writer)
		}
	case c.matches(reader, writer):
		c.contents(reader, writer, at)
	case reader.kind == writer.kind:
		c.report(at, "the reader's %s has another name than the writer's %s, and no alias for it", reader, writer)
	default:
		c.report(at, "the reader's %s cannot read the writer's %s", reader, writer)
	}
}

// branchFor prefers the branch with the writer's own type or full name to the first that matches, as readers do.
func (c *comparison) branchFor(union, writer *shape) *shape {
	if i, ok := union.index[writer.label()]; ok && union.branches[i].kind == writer.kind {
		return union.branches[i]
	}
	for _, branch := range union.branches {
		if c.matches(branch, writer) {
			return branch
		}
	}
	return nil
}

func (c *comparison) matches(reader, writer *shape) bool {
	c.step(1 + len(reader.aliases))
	return reader.matches(writer, c.asSpecified)
}

// matches compares the kinds and names of two types that are not unions. For Confluent's registry, a type in a namespace
// cannot have an alias without one. The specification writes such an alias with a leading dot.
func (s *shape) matches(writer *shape, asSpecified bool) bool {
	if s.kind != writer.kind {
		return slices.Contains(promotions[writer.kind], s.kind)
	}
	namespace, name := split(s.name, "")
	writerSpace, writerName := split(writer.name, "")
	switch {
	case name == writerName:
		return true
	case namespace != "" && writerSpace == "" && !asSpecified:
		return false
	}
	return slices.ContainsFunc(s.aliases, func(alias string) bool {
		aliasSpace, aliasName := split(alias, namespace)
		return aliasName == writerName && aliasSpace == writerSpace
	})
}

// contents compares two types that match.
func (c *comparison) contents(reader, writer *shape, at *path) {
	if reader.name != "" {
		if c.seen[pair{reader, writer}] {
			return
		}
		c.seen[pair{reader, writer}] = true
	}
	switch {
	case reader.kind == "record":
		c.records = append(c.records, placedPair{pair{reader, writer}, at})
	case reader.kind == "enum":
		c.symbols(reader, writer, at)
	case reader.items != nil:
		c.compare(reader.items, writer.items, at.to(anyItem))
	case reader.size != writer.size:
		c.report(at, "the reader's %s has %d bytes, and the writer's has %d", reader, reader.size, writer.size)
	default:
		c.logicalTypes(reader, writer, at)
	}
}

func (c *comparison) fields(reader, writer *shape, at *path) {
	for _, f := range reader.fields {
		if !c.step(1 + len(f.aliases)) {
			return
		}
		if c.asSpecified && writer.isAmbiguousFor(f) {
			c.report(at.to(f.name), "the name and the aliases of the reader's field match several fields of the writer")
		} else if written := writer.fieldsFor(f); len(written) > 0 {
			c.compare(f.shape, written[0], at.to(f.name))
		} else if !f.hasDefault {
			c.report(at.to(f.name), "the reader's field has no default, and the writer lacks it")
		} else if f.defaultError != nil {
			c.warn(at.to(f.name), "the writer lacks the field, and the reader has an invalid default: %v", f.defaultError)
		}
	}
}

// fieldsFor returns the types of the fields of a writer's record that have the name or an alias of a reader's field.
func (s *shape) fieldsFor(reader field) (types []*shape) {
	for _, name := range append([]string{reader.name}, reader.aliases...) {
		if i, ok := s.index[name]; ok {
			types = append(types, s.fields[i].shape)
		}
	}
	return types
}

// isAmbiguousFor reports whether a reader's field matches several fields of a writer's record. Readers then fail, or
// fill the field from the wrong one. An alias that repeats the field's own name does no harm.
func (s *shape) isAmbiguousFor(reader field) bool {
	reader.aliases = slices.DeleteFunc(slices.Clone(reader.aliases), func(alias string) bool { return alias == reader.name })
	return len(s.fieldsFor(reader)) > 1
}

func (c *comparison) symbols(reader, writer *shape, at *path) {
	if !c.step(len(writer.names)) {
		return
	}
	for _, symbol := range reader.missingSymbols(writer) {
		c.report(at, "the reader's %s has no default, and lacks the writer's symbol %s", reader, symbol)
	}
}

// missingSymbols returns the symbols of a writer's enum that a reader's enum cannot read.
func (s *shape) missingSymbols(writer *shape) (missing []string) {
	for _, symbol := range writer.names {
		if _, ok := s.index[symbol]; !ok && !s.hasDefault {
			missing = append(missing, symbol)
		}
	}
	return missing
}

// logicalTypes warns if the same bytes mean another value. A number may gain or lose a unit of time, and a decimal may
// get a greater precision, because that changes no value.
func (c *comparison) logicalTypes(reader, writer *shape, at *path) {
	both := []string{reader.logicalType, writer.logicalType}
	switch {
	case reader.logicalType != writer.logicalType:
		if !slices.Contains(both, "") || slices.Contains(both, "decimal") || slices.Contains(both, "big-decimal") {
			c.warn(at, "the reader takes the writer's %s as %s, without converting it",
				cmp.Or(writer.logicalType, writer.kind), cmp.Or(reader.logicalType, reader.kind))
		}
	case reader.scale != writer.scale:
		c.warn(at, "the reader's decimal has the scale %d, and the writer's has %d", reader.scale, writer.scale)
	case reader.precision != 0 && reader.precision < writer.precision:
		c.warn(at, "the reader's decimal has the precision %d, and the writer's has %d", reader.precision, writer.precision)
	}
}
