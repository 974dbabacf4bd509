package protoschema

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
)

// textReader turns the syntax tree of .proto text into declarations.
type textReader struct {
	file *ast.FileNode
	// exact reads the escapes in a string as protoc does, and not as Confluent's registry.
	exact bool
}

func (r textReader) tree() *decl {
	file := r.file
	root := &decl{kind: kindFile}
	if file.Syntax != nil {
		root.label = file.Syntax.Syntax.AsString()
	} else if file.Edition != nil {
		root.label = file.Edition.Edition.AsString()
	}
	r.fill(root, file)
	return root
}

func (r textReader) fill(d *decl, node ast.CompositeNode) {
	for _, child := range node.Children() {
		switch n := child.(type) {
		case *ast.PackageNode:
			d.name = identifier(n.Name)
		case *ast.CompactOptionsNode:
			r.fill(d, n)
			if d.kind == kindGroup {
				d.fieldOptions, d.options = d.options, nil
			}
		case *ast.OptionNode:
			d.options = append(d.options, r.option(d, n))
		case *ast.RangeNode:
			first, _ := n.StartValueAsInt32(math.MinInt32, math.MaxInt32)
			last, _ := n.EndValueAsInt32(math.MinInt32, math.MaxInt32)
			d.spans = append(d.spans, span{first: int64(first), last: int64(last), isRange: n.To != nil})
		case ast.CompositeNode:
			if inner := declOfNode(n); inner != nil {
				r.fill(inner, n)
				d.children = append(d.children, inner)
			}
		}
	}
	if d.kind == kindField {
		sortBy(d.options, func(o option) string { // these two come last
			if !o.custom && (o.name == "default" || o.name == "json_name") {
				return o.name
			}
			return ""
		})
	}
}

// declOfNode returns a declaration without its options and children, or nil for another kind of node.
func declOfNode(node ast.Node) *decl {
	switch n := node.(type) {
	case *ast.ImportNode:
		if n.Public != nil {
			return &decl{kind: kindPublic, name: n.Name.AsString()}
		}
		return &decl{kind: kindImport, name: n.Name.AsString()}
	case *ast.MessageNode:
		return &decl{kind: kindMessage, name: n.Name.Val}
	case *ast.FieldNode:
		return &decl{kind: kindField, name: n.Name.Val, label: keyword(n.Label.KeywordNode), typeName: identifier(n.FldType), number: tag(n.Tag)}
	case *ast.MapFieldNode:
		return &decl{kind: kindField, name: n.Name.Val, keyType: n.MapType.KeyType.Val, typeName: identifier(n.MapType.ValueType), number: tag(n.Tag)}
	case *ast.GroupNode:
		return &decl{kind: kindGroup, name: n.Name.Val, label: keyword(n.Label.KeywordNode), number: tag(n.Tag)}
	case *ast.OneofNode:
		return &decl{kind: kindOneof, name: n.Name.Val}
	case *ast.EnumNode:
		return &decl{kind: kindEnum, name: n.Name.Val}
	case *ast.EnumValueNode:
		number, _ := n.Number.AsInt64()
		return &decl{kind: kindEnumValue, name: n.Name.Val, number: number}
	case *ast.ReservedNode:
		d := &decl{kind: kindReserved}
		for _, name := range n.Names {
			d.spans = append(d.spans, span{name: quote(name.AsString())})
		}
		for _, name := range n.Identifiers {
			d.spans = append(d.spans, span{name: name.Val})
		}
		return d
	case *ast.ExtensionRangeNode:
		return &decl{kind: kindExtensions}
	case *ast.ExtendNode:
		return &decl{kind: kindExtend, name: identifier(n.Extendee)}
	case *ast.ServiceNode:
		return &decl{kind: kindService, name: n.Name.Val}
	case *ast.RPCNode:
		return &decl{kind: kindMethod, name: n.Name.Val}
	case *ast.RPCTypeNode:
		return &decl{kind: kindField, label: keyword(n.Stream), typeName: identifier(n.MessageType)}
	}
	return nil
}

func identifier(n ast.IdentValueNode) string { return string(n.AsIdentifier()) }

func keyword(n *ast.KeywordNode) string {
	if n == nil {
		return ""
	}
	return n.Val
}

// noNumber is the number of a field that lacks one, which the parser allows.
const noNumber = math.MinInt64

func tag(n *ast.UintLiteralNode) int64 {
	if n == nil {
		return noNumber
	}
	return int64(min(n.Val, math.MaxInt64))
}

func (r textReader) option(owner *decl, n *ast.OptionNode) option {
	first := n.Name.Parts[0]
	o := option{name: identifier(first.Name), custom: first.IsExtension(), value: r.value(n.Val)}
	for _, part := range n.Name.Parts[1:] {
		if o.custom {
			o.path = append(o.path, part.Value())
		} else {
			o.name += "." + part.Value()
		}
	}
	if text, ok := n.Val.Value().(string); ok && first.Value() == "default" && owner.typeName != "string" {
		o.value = bareDefault(escape(text))
	}
	return o
}

func (r textReader) value(node ast.ValueNode) value {
	switch n := node.(type) {
	case *ast.MessageLiteralNode:
		var members []member
		for _, field := range n.Elements {
			members = append(members, member{field.Name.Value(), r.value(field.Val)})
		}
		return gather(members, func(items list) list { return items })
	case *ast.ArrayLiteralNode:
		items := list{}
		for _, item := range n.Elements {
			items = append(items, r.value(item))
		}
		return items
	case ast.StringValueNode:
		return r.stringValue(n)
	}
	return scalar(r.tokens(node, withoutPlus))
}

func (r textReader) stringValue(n ast.StringValueNode) scalar {
	switch text := n.AsString(); {
	case !r.exact:
		return stringScalar(r.tokens(n, unquote))
	case utf8.ValidString(text):
		return stringScalar(text)
	default:
		return scalar(quote(text))
	}
}

// tokens joins the converted tokens of a node, such as a sign and a number.
func (r textReader) tokens(node ast.Node, convert func(string) string) string {
	composite, ok := node.(ast.CompositeNode)
	if !ok {
		return convert(r.file.NodeInfo(node).RawText())
	}
	var out strings.Builder
	for _, child := range composite.Children() {
		out.WriteString(r.tokens(child, convert))
	}
	return out.String()
}

var escapeSequence = regexp.MustCompile(`\\([0-7]{1,3}|[xX][0-9a-fA-F]{1,2}|.)`)

// unquote reads a string as Confluent's Java clients do, so that the text which they print again is the same schema.
// For them, a numeric escape is a character and not a byte, and \u is the letter u.
func unquote(literal string) string {
	return escapeSequence.ReplaceAllStringFunc(literal[1:len(literal)-1], func(sequence string) string {
		code := sequence[1:]
		if number, err := strconv.ParseUint("0"+code, 0, 16); err == nil {
			return string(rune(number))
		}
		if i := strings.Index("abfnrtv", code); i >= 0 {
			return "\a\b\f\n\r\t\v"[i : i+1]
		}
		return code
	})
}
