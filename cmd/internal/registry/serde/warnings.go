package serde

import (
	"context"
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/client"
	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/anyschema"
)

// Warnings describes what is unsafe in a schema that a registry accepts, and why Confluent's registry would refuse it.
// A schema that is not registered has the Number 0.
func Warnings(ctx context.Context, registry client.Client, v catalog.Version, earlier []int) (warnings []string, err error) {
	sources, err := registry.Sources(ctx, v)
	if err != nil {
		return nil, err
	}
	parsed, err := anyschema.Parse(v.SchemaType(), sources, schema.Lenient)
	if err != nil {
		return nil, err
	}
	if messages, ok := parsed.(schema.Indexed); ok && messages.CheckUsable() != nil {
		return []string{printable(messages.CheckUsable()).Error()}, nil
	}

	_, refusal := anyschema.Parse(v.SchemaType(), sources, schema.Strict)
	if refusal == nil {
		refusal = normalizingRefusal(ctx, registry, v.Subject, parsed)
	}
	if refusal != nil {
		warnings = append(warnings, "Confluent's registry would refuse this schema, and Java clients may fail on it: "+printable(refusal).Error())
	}

	changes, err := changeWarnings(ctx, registry, v, parsed, earlier)
	return append(warnings, changes...), err
}

// normalizingRefusal returns why Confluent's registry would not normalize a schema, if the subject's config asks for that.
func normalizingRefusal(ctx context.Context, registry client.Client, subject string, parsed schema.Schema) error {
	refusal := parsed.CheckNormalizable()
	if refusal == nil {
		return nil
	}
	config, _ := registry.EffectiveConfig(ctx, subject) // a config that cannot be read gives no reason to warn
	if config.Normalize == nil || !*config.Normalize || config.ValidateNames != nil {
		return nil
	}
	return refusal
}

// changeWarnings compares a schema with those of the subject's earlier versions that the config selects. It reports on the
// newest that has a risk, and on the newest with which Confluent's registry would find the schema incompatible.
func changeWarnings(ctx context.Context, registry client.Client, v catalog.Version, parsed schema.Schema, earlier []int) ([]string, error) {
	var config catalog.Config
	var refused []string
	for i, number := range slices.Backward(earlier) {
		before, err := registry.Version(ctx, v.Subject, number)
		if err == nil && i == len(earlier)-1 {
			config, err = registry.EffectiveConfig(ctx, before.Subject) // v.Subject may be an alias
			if v.Number == 0 {
				v.Metadata = before.Metadata // a registration would inherit it
			}
		}
		if err != nil || config.Level == "NONE" {
			return refused, err
		}
		group, _ := v.Property(config.Group)
		if other, _ := before.Property(config.Group); other != group || before.SchemaType() != v.SchemaType() {
			continue
		}
		old, err := parseVersion(ctx, registry, before)
		if err != nil {
			return refused, fmt.Errorf("version %d: %w", number, err)
		}

		if len(refused) == 0 {
			refused = refusals(config.Level, parsed, old, number)
		}
		if warnings := risks(config.Level, parsed, old, number); len(warnings) > 0 || !config.Level.Transitive() {
			return append(warnings, refused...), nil
		}
	}
	return refused, nil
}

// refusals describes the changes that Confluent's rules refuse, although the reader can read the data.
func refusals(level catalog.Level, parsed, old schema.Schema, number int) (warnings []string) {
	describe := func(format string, reader, writer schema.Schema) {
		problems := reader.Problems(writer)
		if len(problems) == 0 || !reader.Reads(writer) {
			return
		}
		for _, problem := range problems {
			warnings = append(warnings, printable(fmt.Errorf(format, number, problem)).Error())
		}
	}
	if level.Backward() {
		describe("this schema (the reader) can read version %d (the writer), but Confluent's registry would refuse the change at %v", parsed, old)
	}
	if level.Forward() {
		describe("version %d (the reader) can read this schema (the writer), but Confluent's registry would refuse the change at %v", old, parsed)
	}
	return warnings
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
