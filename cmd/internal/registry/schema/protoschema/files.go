package protoschema

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// files holds the linked files of one schema.
type files struct {
	registry *protoregistry.Files
	types    *dynamicpb.Types
	// declared has the messages, enums and extensions by their full names.
	declared map[string]protoreflect.Descriptor
	// extensions is in the order of declaration.
	extensions []protoreflect.ExtensionDescriptor
	extended   map[extensionKey]protoreflect.ExtensionDescriptor
	// implied has the full names of the messages without a message statement: those of map<K, V> and of groups in a text.
	implied map[string]bool
	// groups has the full names of the types of all groups.
	groups map[string]bool
	// repaired has the paths of the files that needed repair.
	repaired map[string]bool

	symbols symbols
	// references has the hash of each reference by its path.
	references map[string][sha256.Size]byte

	scanner scanner // counts the sources
	size    counts  // counts the descriptors that are read from them
}

type extensionKey struct {
	message protoreflect.FullName
	number  protoreflect.FieldNumber
}

func keyOf(x protoreflect.ExtensionDescriptor) extensionKey {
	return extensionKey{x.ContainingMessage().FullName(), x.Number()}
}

func newFiles() *files {
	registry := new(protoregistry.Files)
	return &files{
		registry:   registry,
		types:      dynamicpb.NewTypes(registry),
		declared:   map[string]protoreflect.Descriptor{},
		extended:   map[extensionKey]protoreflect.ExtensionDescriptor{},
		implied:    map[string]bool{},
		groups:     map[string]bool{},
		repaired:   map[string]bool{},
		symbols:    symbols{},
		references: map[string][sha256.Size]byte{},
	}
}

func (f *files) has(path string) bool {
	_, err := f.registry.FindFileByPath(path)
	return err == nil
}

// add links a file, whose references must have been added. The first file with a name stands for all others.
func (f *files) add(unlinked *descriptorpb.FileDescriptorProto) (protoreflect.FileDescriptor, error) {
	if known, err := f.registry.FindFileByPath(unlinked.GetName()); err == nil {
		return known, nil
	}
	missing, err := f.provideImports(unlinked)
	if err != nil {
		return nil, err
	}
	// A file that only defines options can be missing without harm.
	file, err := f.link(unlinked, protodesc.FileOptions{AllowUnresolvable: missing != ""})
	switch {
	case err != nil && missing != "":
		return nil, fmt.Errorf("it has no reference for %s: %w", missing, err)
	case err != nil:
		return nil, err
	}
	return file, f.register(file)
}

// provideImports adds the built-in files that a file needs, and names the first imports that are still missing.
func (f *files) provideImports(file *descriptorpb.FileDescriptorProto) (string, error) {
	var missing []string
	for _, path := range file.GetDependency() {
		if err := f.provide(path); errors.Is(err, protoregistry.NotFound) {
			missing = append(missing, path)
		} else if err != nil {
			return "", fmt.Errorf("the built-in %s: %w", path, err)
		}
	}
	return strings.Join(missing[:min(len(missing), 5)], ", "), nil
}

func (f *files) link(file *descriptorpb.FileDescriptorProto, options protodesc.FileOptions) (protoreflect.FileDescriptor, error) {
	if err := f.resolveTypes(file); err != nil {
		return nil, err
	}
	if linked, err := options.New(file, f.registry); err == nil {
		return linked, nil
	}
	f.repaired[file.GetName()] = true
	repair(file)
	return options.New(file, f.registry)
}

func (f *files) register(file protoreflect.FileDescriptor) error {
	if err := f.registry.RegisterFile(file); err != nil {
		return err
	}
	return f.declare(file)
}

// container is a file or a message.
type container interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

func (f *files) declare(c container) error {
	for enum := range each(c.Enums()) {
		f.declared[string(enum.FullName())] = enum
	}
	for x := range each(c.Extensions()) {
		if other := f.extended[keyOf(x)]; other != nil {
			return fmt.Errorf("the extensions %s and %s have the same number", other.FullName(), x.FullName())
		}
		f.declared[string(x.FullName())] = x
		f.extended[keyOf(x)] = x
		f.extensions = append(f.extensions, x)
	}
	for m := range each(c.Messages()) {
		f.declared[string(m.FullName())] = m
		if err := f.declare(m); err != nil {
			return err
		}
	}
	return nil
}
