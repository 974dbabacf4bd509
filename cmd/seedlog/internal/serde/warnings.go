package serde

import (
	"context"
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/client"
	"seedlog/cmd/internal/schema"
)

// Warnings describes what is unsafe in a schema that a registry accepts. It compares the schema with those of the subject's
// earlier versions that the config selects, and reports on the newest that has a risk. A schema that is not registered has the Number 0.
func Warnings(ctx context.Context, registry client.Client, v catalog.Version, earlier []int) ([]string, error) {
	parsed, err := parseVersion(ctx, registry, v)
	if err != nil {
		return nil, err
	}
	if messages, ok := parsed.(schema.Indexed); ok && messages.CheckUsable() != nil {
		return []string{printable(messages.CheckUsable()).Error()}, nil
	}
	var config catalog.Config
	for i, number := range slices.Backward(earlier) {
		before, err := registry.Version(ctx, v.Subject, number)
		if err == nil && i == len(earlier)-1 {
			config, err = registry.EffectiveConfig(ctx, before.Subject) // v.Subject may be an alias
			if v.Number == 0 {
				v.Metadata = before.Metadata // a registration would inherit it
			}
		}
		if err != nil || config.Level == "NONE" {
			return nil, err
		}
		group, _ := v.Property(config.Group)
		if other, _ := before.Property(config.Group); other != group || before.SchemaType() != v.SchemaType() {
			continue
		}
		old, err := parseVersion(ctx, registry, before)
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", number, err)
		}
		if warnings := risks(config.Level, parsed, old, number); len(warnings) > 0 || !config.Level.Transitive() {
			return warnings, nil
		}
	}
	return nil, nil
}

func risks(level catalog.Level, parsed, old schema.Schema, number int) (warnings []string) {
	describe := func(format string, reader, writer schema.Schema) {
		for _, risk := range reader.Risks(writer) {
			warnings = append(warnings, printable(fmt.Errorf(format, number, risk)).Error())
		}
	}
	if level.Backward() {
		describe("this schema (the reader) may misread or refuse data of version %d (the writer) at %v", parsed, old)
	}
	if level.Forward() {
		describe("version %d (the reader) may misread or refuse data of this schema (the writer) at %v", old, parsed)
	}
	return warnings
}
