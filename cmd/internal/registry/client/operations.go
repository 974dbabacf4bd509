package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
)

// segment escapes a subject for a path. A server would remove "." and ".." from it.
func segment(subject string) string {
	if strings.Trim(subject, ".") == "" {
		return strings.ReplaceAll(subject, ".", "%2E")
	}
	return url.PathEscape(subject)
}

// Subjects returns the sorted subjects.
func (c Client) Subjects(ctx context.Context) (subjects []string, err error) {
	err = c.call(ctx, "GET", "/subjects", nil, &subjects)
	slices.Sort(subjects)
	return subjects, err
}

// Versions returns the sorted numbers of a subject's versions.
func (c Client) Versions(ctx context.Context, subject string) (numbers []int, err error) {
	err = c.call(ctx, "GET", "/subjects/"+segment(subject)+"/versions", nil, &numbers)
	slices.Sort(numbers)
	return numbers, err
}

// Version returns a version, whose number may be catalog.Latest.
func (c Client) Version(ctx context.Context, subject string, number int) (v catalog.Version, err error) {
	name := fmt.Sprint(number)
	if number == catalog.Latest {
		name = "latest"
	}
	err = c.call(ctx, "GET", "/subjects/"+segment(subject)+"/versions/"+name, nil, &v)
	return v, err
}

// Schema returns what an ID stands for.
func (c Client) Schema(ctx context.Context, id int) (d catalog.Definition, err error) {
	err = c.call(ctx, "GET", fmt.Sprint("/schemas/ids/", id), nil, &d)
	return d, err
}

// LookUp returns the version of a subject that has a schema.
func (c Client) LookUp(ctx context.Context, subject string, d catalog.Definition) (v catalog.Version, err error) {
	err = c.call(ctx, "POST", "/subjects/"+segment(subject), d, &v)
	return v, err
}

// Register registers a schema unless the subject has it, and returns its ID.
func (c Client) Register(ctx context.Context, subject string, d catalog.Definition) (int, error) {
	if strings.TrimSpace(d.Text) == "" { // a registry would take the text of the last version
		return 0, errors.New("the schema is empty")
	}
	var registered struct{ ID int }
	err := c.call(ctx, "POST", "/subjects/"+segment(subject)+"/versions", d, &registered)
	return registered.ID, err
}

// Check returns the reasons why a registration of the schema would be refused as incompatible.
func (c Client) Check(ctx context.Context, subject string, d catalog.Definition) (problems []string, err error) {
	var verdict struct {
		Compatible bool `json:"is_compatible"`
		Messages   []string
	}
	path := "/compatibility/subjects/" + segment(subject) + "/versions"
	err = c.call(ctx, "POST", path, d, &verdict)
	if refusal, ok := errors.AsType[*catalog.Error](err); ok && refusal.Code == 404 { // Karapace needs a version
		path += "/latest"
		err = c.call(ctx, "POST", path, d, &verdict)
	}
	if err == nil && !verdict.Compatible { // a verbose answer alone would call an invalid schema incompatible
		err = c.call(ctx, "POST", path+"?verbose=true", d, &verdict)
	}
	switch {
	case IsNotFound(err), err == nil && verdict.Compatible:
		return nil, nil
	case err == nil && len(verdict.Messages) == 0:
		return []string{"the registry gives no reason"}, nil
	}
	return verdict.Messages, err
}

// Level returns a subject's own compatibility level, or "" if it has none.
func (c Client) Level(ctx context.Context, subject string) (catalog.Level, error) {
	var config catalog.Config
	if err := c.call(ctx, "GET", "/config/"+segment(subject), nil, &config); !IsNotFound(err) {
		return config.Level, err
	}
	return "", nil
}

// EffectiveConfig returns the options that apply to a subject.
func (c Client) EffectiveConfig(ctx context.Context, subject string) (config catalog.Config, err error) {
	err = c.call(ctx, "GET", "/config/"+segment(subject)+"?defaultToGlobal=true", nil, &config)
	if IsNotFound(err) {
		err = c.call(ctx, "GET", "/config", nil, &config)
	}
	return config, err
}

// SetLevel sets a subject's compatibility level.
func (c Client) SetLevel(ctx context.Context, subject string, level catalog.Level) error {
	return c.call(ctx, "PUT", "/config/"+segment(subject), map[string]any{"compatibility": level}, new(any))
}

// Pin replaces catalog.Latest in a definition's references by the present numbers, because not all registries do that.
func (c Client) Pin(ctx context.Context, d catalog.Definition) (catalog.Definition, error) {
	d.References = slices.Clone(d.References)
	for i, r := range d.References {
		if r.Version == catalog.Latest {
			v, err := c.Version(ctx, r.Subject, catalog.Latest)
			if err != nil {
				return d, fmt.Errorf("the reference %q: %w", r.Name, err)
			}
			d.References[i].Version = v.Number
		}
	}
	return d, nil
}

// TypeOf returns the type with the given name, in any case. If that is "", the extension of the file decides.
func TypeOf(name, file string) (schema.Type, error) {
	t := schema.Type(strings.ToUpper(name))
	if name == "" {
		t = map[string]schema.Type{".avsc": schema.Avro, ".proto": schema.Protobuf, ".json": schema.JSON}[strings.ToLower(filepath.Ext(file))]
	}
	if t != schema.Avro && t != schema.Protobuf && t != schema.JSON {
		return "", errors.New("the type must be avro, protobuf or json, unless the file's name ends in .avsc, .proto or .json")
	}
	return t, nil
}
