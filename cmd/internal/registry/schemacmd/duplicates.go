package schemacmd

import (
	"context"
	"fmt"
	"slices"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/anyschema"
)

// duplicate is a version that repeats an earlier one after a different schema, usually because an old producer has registered it.
type duplicate struct {
	summary
	Repeats int `json:"repeats"`
	// Hides is the newest version before this one that repeats no other.
	Hides int `json:"hides"`
	// Latest is set if the subject's latest schema is therefore an outdated one.
	Latest bool `json:"latest"`
}

func listDuplicates(ctx context.Context, in *invocation, subjects []string) (err error) {
	if len(subjects) == 0 {
		if subjects, err = in.registry.Subjects(ctx); err != nil {
			return err
		}
	}

	all := []duplicate{}
	for _, subject := range subjects {
		versions, err := in.keyedVersions(ctx, subject)
		if err != nil {
			return fmt.Errorf("the subject %q: %w", subject, err)
		}
		all = append(all, findDuplicates(versions)...)
	}

	rows := []string{"SUBJECT\tVERSION\tID\tREPEATS\tHIDES\tLATEST"}
	for _, d := range all {
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%t", cli.Cell(d.Subject), d.Version, d.ID, d.Repeats, d.Hides, d.Latest))
	}
	return in.PrintTable(in.c, all, rows)
}

// keyedVersion has a key that is equal for all spellings of its schema.
type keyedVersion struct {
	summary
	key string
}

func (in *invocation) keyedVersions(ctx context.Context, subject string) (versions []keyedVersion, err error) {
	numbers, err := in.registry.Versions(ctx, subject)
	if err != nil || len(numbers) < 3 { // a duplicate needs an original, and a version to hide
		return nil, err
	}

	for _, number := range numbers {
		v, err := in.registry.Version(ctx, subject, number)
		if err != nil {
			return nil, err
		}
		sources, err := in.registry.Sources(ctx, v)
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", number, err)
		}
		key, err := spellingKey(v.SchemaType(), sources)
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", number, err)
		}
		versions = append(versions, keyedVersion{summarize(v), string(v.SchemaType()) + key})
	}
	return versions, nil
}

func spellingKey(t schema.Type, sources []schema.Source) (string, error) {
	parsed, err := anyschema.Parse(t, sources, schema.Lenient)
	if err != nil {
		return "", err
	}
	messages, isProtobuf := parsed.(schema.Indexed)
	if !isProtobuf || messages.CheckUsable() != nil {
		return catalog.SpellingKey(t, parsed), nil
	}

	// A producer's copy of a file may have lost its custom options, and may refer to copies of the file's imports.
	// So the key is the descriptor of the normal form without those options, which has nothing of the imports.
	sources = slices.Clone(sources)
	reparse := func(text string) (schema.Schema, error) {
		sources[len(sources)-1].Text = text
		return anyschema.Parse(t, sources, schema.Lenient)
	}
	plain, err := parsed.Format("ignore_extensions")
	if err == nil {
		parsed, err = reparse(plain)
	}
	if err == nil {
		parsed, err = reparse(parsed.Text(true))
	}
	if err != nil {
		return "", err
	}
	return parsed.Format("serialized")
}

// findDuplicates leaves out a version that the hidden schema follows again, because the subject has then been put right.
func findDuplicates(versions []keyedVersion) (found []duplicate) {
	originals := map[string]int{}
	var newest keyedVersion // of the originals
	beforeNewest := 0       // how many of those found come before that one

	for _, v := range versions {
		original, repeats := originals[v.key]
		switch {
		case !repeats:
			originals[v.key] = v.Version
			newest = v
			beforeNewest = len(found)
		case v.key == newest.key:
			found = found[:beforeNewest]
		default:
			found = append(found, duplicate{v.summary, original, newest.Version, v.Version == versions[len(versions)-1].Version})
		}
	}
	return found
}
