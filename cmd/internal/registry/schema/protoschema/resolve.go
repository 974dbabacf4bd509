package protoschema

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"seedlog/cmd/internal/registry/schema"
)

// importPathsMax limits the ways in which one file reaches others through public imports. protodesc follows each of
// them, and their number can double with every reference.
const importPathsMax = 10_000

type fieldType = descriptorpb.FieldDescriptorProto_Type

// typeResolver gives the types that one file uses their full names. protodesc would take a field for the type that
// has the same name, as in `Address Address = 1`.
type typeResolver struct {
	*files
	own         map[string]fieldType
	visible     map[string]bool // the paths of the files whose types can be used
	importPaths int
}

func (f *files) resolveTypes(file *descriptorpb.FileDescriptorProto) error {
	r := typeResolver{files: f, own: ownTypes(file), visible: map[string]bool{}}
	for _, path := range file.GetDependency() {
		if imported, err := f.registry.FindFileByPath(path); err == nil && !r.see(imported) {
			return errImportPaths
		}
	}
	for scope, element := range elements(file) {
		var err error
		switch e := element.(type) {
		case *descriptorpb.FieldDescriptorProto:
			err = r.resolve(scope, e.GetName(), e.TypeName, e.Extendee)
			if isGroup(e) {
				f.groups[strings.TrimPrefix(e.GetTypeName(), ".")] = true
			}
			if e.Type == nil { // protodesc applies features.message_encoding only if it is told the kind
				e.Type = r.typeOf(strings.TrimPrefix(e.GetTypeName(), ".")).Enum()
			}
		case *descriptorpb.MethodDescriptorProto:
			err = r.resolve(scope, e.GetName(), e.InputType, e.OutputType)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func ownTypes(file *descriptorpb.FileDescriptorProto) map[string]fieldType {
	own := map[string]fieldType{}
	for scope, element := range elements(file) {
		switch e := element.(type) {
		case *descriptorpb.DescriptorProto:
			own[join(scope, e.GetName())] = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE
		case *descriptorpb.EnumDescriptorProto:
			own[join(scope, e.GetName())] = descriptorpb.FieldDescriptorProto_TYPE_ENUM
		}
	}
	return own
}

// see makes a file and its public imports visible. It returns false at the limit.
func (r *typeResolver) see(file protoreflect.FileDescriptor) bool {
	r.visible[file.Path()] = true
	for imported := range each(file.Imports()) {
		r.importPaths++
		if r.importPaths > importPathsMax || (imported.IsPublic && !r.see(imported.FileDescriptor)) {
			return false
		}
	}
	return true
}

// resolve replaces the type names that a field or a method has.
func (r *typeResolver) resolve(scope, user string, names ...*string) error {
	for _, name := range names {
		if name == nil || *name == "" {
			continue
		}
		if len(strings.TrimPrefix(*name, ".")) > schema.NameMaxBytes {
			return errLongName
		}
		fullName, ok := lookUp(scope, *name, func(fullName string) bool { return r.typeOf(fullName) != 0 })
		if !ok {
			return fmt.Errorf("%s uses the type %q, which is not defined or imported", join(scope, user), *name)
		}
		if err := r.size.addName(fullName); err != nil {
			return err
		}
		*name = "." + fullName
	}
	return nil
}

// typeOf returns zero if the file cannot use a type of this name.
func (r *typeResolver) typeOf(fullName string) fieldType {
	if d := r.declared[fullName]; d != nil && r.visible[d.ParentFile().Path()] {
		switch d.(type) {
		case protoreflect.MessageDescriptor:
			return descriptorpb.FieldDescriptorProto_TYPE_MESSAGE
		case protoreflect.EnumDescriptor:
			return descriptorpb.FieldDescriptorProto_TYPE_ENUM
		}
	}
	return r.own[fullName]
}

// lookUp searches for a name from the innermost scope outwards, unless it begins with a dot.
func lookUp(scope, name string, exists func(fullName string) bool) (fullName string, ok bool) {
	if fullName, ok := strings.CutPrefix(name, "."); ok {
		return fullName, exists(fullName)
	}
	for ; scope != ""; scope = string(protoreflect.FullName(scope).Parent()) {
		if fullName := join(scope, name); exists(fullName) {
			return fullName, true
		}
	}
	return name, exists(name)
}
