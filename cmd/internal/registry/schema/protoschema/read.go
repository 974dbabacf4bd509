package protoschema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"seedlog/cmd/internal/registry/schema"
)

// fromBase64 tells the two forms of a source apart. Every statement of .proto text has a sign that Base64 lacks.
func fromBase64(text string) (data []byte, ok bool) {
	if strings.ContainsAny(text, ";{") {
		return nil, false
	}
	data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(text), "="))
	return data, err == nil && len(data) > 0
}

// sourceFile is a source that is within the limits. Its descriptor has the standard options interpreted, and is not linked.
type sourceFile struct {
	tree *decl
	// exactTree is set for a text with a string that Confluent's registry may misread. It has the strings of protoc.
	exactTree  *decl
	descriptor *descriptorpb.FileDescriptorProto
	// binary says that the source is a descriptor, and ownName is the name of the file in it.
	binary  bool
	ownName string
}

// misreadEscape matches a byte beyond ASCII, and a Unicode escape.
var misreadEscape = regexp.MustCompile(`\\([23][0-7]{2}|[xX][89a-fA-F]|[uU])`)

func (f *files) read(source schema.Source) (_ *sourceFile, err error) {
	var file *descriptorpb.FileDescriptorProto
	var text *ast.FileNode
	data, binary := fromBase64(source.Text)
	if binary {
		file, err = f.readDescriptor(data)
	} else {
		text, file, err = f.readText(source)
	}
	if err != nil {
		return nil, err
	}
	if err := f.size.addFile(file); err != nil {
		return nil, err
	}
	result := &sourceFile{descriptor: file, binary: binary, ownName: file.GetName()}
	file.Name = &source.Name
	if binary {
		result.tree = descriptorReader{}.file(file)
	} else {
		result.tree = textReader{file: text}.tree()
		if misreadEscape.MatchString(source.Text) {
			result.exactTree = textReader{file: text, exact: true}.tree()
		}
	}
	for scope, element := range elements(file) {
		field, _ := element.(*descriptorpb.FieldDescriptorProto)
		message, _ := element.(*descriptorpb.DescriptorProto)
		switch {
		case binary:
			takeUninterpreted(element) // nothing has checked their syntax
		case isEntry(message): // a declared entry type gets its option only in the next step
			f.implied[join(scope, message.GetName())] = true
		case isGroup(field):
			f.implied[join(scope, field.GetTypeName())] = true
		}
		if err := interpretStandardOptions(element); err != nil {
			return nil, err
		}
		if field != nil && file.GetSyntax() == "proto3" {
			field.DefaultValue = nil // invalid, but without effect on the data
		}
	}
	return result, nil
}

func (f *files) readText(source schema.Source) (*ast.FileNode, *descriptorpb.FileDescriptorProto, error) {
	// Confluent's registry does not escape a zero byte in a string, and the parser refuses it.
	text := strings.ReplaceAll(source.Text, "\x00", `\000`)
	if err := f.scanner.scan(text); err != nil {
		return nil, nil, err
	}
	tree, err := parser.Parse(source.Name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, nil, err
	}
	parsed, err := parser.ResultFromAST(tree, false, reporter.NewHandler(reporter.NewReporter(tolerate, nil)))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) { // which stands for the errors that were tolerated
		return nil, nil, err
	}
	return tree, parsed.FileDescriptorProto(), nil
}

// tolerate drops the parser's errors for rules that Confluent's registry does not have.
func tolerate(err reporter.ErrorWithPos) error {
	for _, rule := range []string{
		"is in disallowed reserved range", "must be greater than zero", "is higher than max allowed tag number", "is already reserved",
		"oneof must contain at least one field", "extend sections must define at least one extension",
	} {
		if strings.Contains(err.Unwrap().Error(), rule) {
			return nil
		}
	}
	return err
}

var errNoDescriptor = errors.New("it is neither .proto text nor a FileDescriptorProto in Base64")

func (f *files) readDescriptor(data []byte) (*descriptorpb.FileDescriptorProto, error) {
	file := new(descriptorpb.FileDescriptorProto)
	none := new(protoregistry.Types) // custom options stay encoded until the file is linked
	w := walk{types: none, spend: f.scanner.addValue}
	if err := w.message(file.ProtoReflect().Descriptor(), data, 0); errors.Is(err, schema.ErrTruncated) {
		return nil, errNoDescriptor
	} else if err != nil {
		return nil, err
	}
	err := proto.UnmarshalOptions{Resolver: none}.Unmarshal(data, file)
	if err != nil || proto.Size(file) == len(file.ProtoReflect().GetUnknown()) {
		return nil, errNoDescriptor
	}
	if file.GetSyntax() == "editions" && file.GetEdition() != descriptorpb.Edition_EDITION_2023 {
		return nil, fmt.Errorf("its edition is %v, and only 2023 is supported", file.GetEdition())
	}
	file.SourceCodeInfo = nil
	return file, nil
}
