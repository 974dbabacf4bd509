package avroschema

import (
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// Problems is empty if Confluent's registry finds the schemas compatible.
func (p *parsed) Problems(writer schema.Schema) []schema.Problem {
	w, ok := writer.(*parsed)
	if !ok {
		return []schema.Problem{{Path: "/", Reason: "the reader is an Avro schema, and the writer is not"}}
	}
	v := verdict{known: map[pair]bool{}}
	readable := v.reads(p.root, w.root, nil)
	if readable || len(v.fatal) > 0 {
		return v.fatal
	}
	return resolve(p.root, w.root).problems
}

// Reads applies the specification's schema resolution, and fails for any risk.
func (p *parsed) Reads(writer schema.Schema) bool {
	w, ok := writer.(*parsed)
	if !ok {
		return false
	}
	c := comparison{asSpecified: true}
	c.run(p.root, w.root)
	return len(c.problems) == 0 && len(c.risks) == 0
}

// Risks returns the changes that Confluent's registry accepts, although a reader fails on them or gets other values.
func (p *parsed) Risks(writer schema.Schema) []schema.Problem {
	w, ok := writer.(*parsed)
	if !ok {
		return nil
	}
	c := resolve(p.root, w.root)
	if len(c.problems) > 0 && len(p.Problems(w)) == 0 {
		c.risks = append(c.problems, c.risks...)
	}
	return c.risks[:min(len(c.risks), schema.ProblemsMax)]
}

// verdictDepthMax bounds the stack. Two cycles of records can nest as deeply as the product of their lengths.
const verdictDepthMax = 2 * schema.TypesMax

// verdict decides compatibility as Java's Avro does. Unlike a comparison, it is content if any branch of a union can read
// the writer's type, even one that readers would not choose.
type verdict struct {
	known map[pair]bool // of named types; true while a pair is being compared
	steps int
	fatal []schema.Problem // one that no other branch of a union makes up for
}

func (v *verdict) fail(at *path, reason string) {
	if len(v.fatal) == 0 {
		v.fatal = []schema.Problem{{Path: at.String(), Reason: reason}}
	}
}

// step counts work, and reports whether to go on.
func (v *verdict) step(n int, at *path) bool {
	v.steps += n
	if v.steps > comparisonStepsMax || at.depth() > verdictDepthMax {
		v.fail(nil, tooComplex)
	}
	return len(v.fatal) == 0
}

func (v *verdict) reads(reader, writer *shape, at *path) bool {
	switch {
	case !v.step(1+len(reader.aliases), at):
		return false
	case writer.kind == "union":
		return !slices.ContainsFunc(writer.branches, func(branch *shape) bool { return !v.reads(reader, branch, at) })
	case reader.kind == "union":
		return v.anyBranchReads(reader, writer, at)
	case !reader.matches(writer, false):
		return false
	case reader.items != nil:
		return v.reads(reader.items, writer.items, at.to(anyItem))
	case reader.name == "":
		return true
	}
	both := pair{reader, writer}
	if _, ok := v.known[both]; !ok {
		v.known[both] = true
		v.known[both] = reader.size == writer.size && v.readsSymbols(reader, writer, at) && v.readsFields(reader, writer, at)
	}
	return v.known[both]
}

// anyBranchReads tries the branch with the writer's name first, so that a wide union takes linear time.
func (v *verdict) anyBranchReads(union, writer *shape, at *path) bool {
	var namesake *shape
	if i, ok := union.index[writer.label()]; ok {
		namesake = union.branches[i]
		if v.reads(namesake, writer, at) {
			return true
		}
	}
	return slices.ContainsFunc(union.branches, func(branch *shape) bool { return branch != namesake && v.reads(branch, writer, at) })
}

func (v *verdict) readsSymbols(reader, writer *shape, at *path) bool {
	return reader.kind != "enum" || (v.step(len(writer.names), at) && len(reader.missingSymbols(writer)) == 0)
}

func (v *verdict) readsFields(reader, writer *shape, at *path) bool {
	readable := true
	for _, f := range reader.fields {
		if !v.step(1+len(f.aliases), at) {
			return false
		}
		switch written := writer.fieldsFor(f); len(written) {
		case 0:
			readable = readable && f.hasDefault
		case 1:
			readable = v.reads(f.shape, written[0], at.to(f.name)) && readable
		default:
			v.fail(at.to(f.name), "more than one of the name and the aliases of the reader's field match a field of the writer")
		}
	}
	return readable
}
