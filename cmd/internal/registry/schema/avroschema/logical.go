package avroschema

import (
	"math"
	"slices"
)

// logical is a logical type that fits its underlying type. As the specification demands, others are ignored.
type logical struct {
	logicalType string
	scale       int
	precision   int // 0 if it is not limited
}

const connectDecimal = "org.apache.kafka.connect.data.Decimal"

// annotate gives a primitive type or a fixed the logical type of its definition.
func (s *shape) annotate(node members) {
	name, _ := node.get("logicalType").(string)
	var fits bool
	switch name {
	case "decimal":
		s.annotateDecimal(node)
	case "big-decimal":
		fits = s.kind == "bytes"
	case "uuid":
		fits = s.size == 16 // on a string, it changes nothing
	case "duration":
		fits = s.size == 12
	default:
		fits = timeTypes[name].kind == s.kind
	}
	if fits {
		s.logicalType = name
	}
}

// annotateDecimal also accepts the scales that only Kafka Connect allows: negative, or greater than the precision.
func (s *shape) annotateDecimal(node members) {
	precision, hasPrecision := integer(node.get("precision"))
	scale, hasScale := integer(node.get("scale"))
	switch {
	case s.kind != "bytes" && s.size == 0, !hasScale && node.get("scale") != nil, abs(scale) > scaleMax:
	case node.get("connect.name") == connectDecimal && hasScale && (scale < 0 || scale > precision):
		s.logical = logical{"decimal", scale, 0}
		s.nameBytes = abs(scale)
	case hasPrecision && precision > 0 && scale >= 0 && scale <= precision && s.holdsDigits(precision):
		s.logical = logical{"decimal", scale, precision}
		s.nameBytes = scale
	}
}

func (s *shape) holdsDigits(digits int) bool {
	return s.kind == "bytes" || float64(digits) <= (8*float64(s.size)-1)*math.Log10(2)
}

// annotated returns a copy of a plain primitive type with the logical type of a definition, if that has one.
func (s *shape) annotated(node members) *shape {
	if !isPrimitive(s.kind) || s.properties.get("logicalType") != nil || node.get("logicalType") == nil {
		return s
	}
	own := *s
	own.annotate(node)
	return &own
}

// annotatedByField accepts a common mistake: a logical type beside a field's type instead of within it.
func (s *shape) annotatedByField(node members) *shape {
	if i := slices.IndexFunc(s.branches, func(branch *shape) bool { return branch.kind != "null" }); i >= 0 {
		s.branches[i] = s.branches[i].annotated(node)
	}
	return s.annotated(node)
}

func abs(n int) int { return max(n, -n) }
