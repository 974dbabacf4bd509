package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
)

// load reads a schema that records need. Its error is shown beside each of them, so it is only a summary.
func (c Client) load(ctx context.Context, path string) (v catalog.Version, err error) {
	err = c.send(ctx, ofLoads, "GET", path, nil, func(response []byte) bool {
		v = catalog.Version{}
		return json.Unmarshal(response, &v) == nil && v.Text != ""
	})
	if f, ok := errors.AsType[*Failure](err); ok {
		f.refusal = nil
	}
	return v, err
}

// LoadID returns the schema of a record's ID. The subject, unless it is "", selects the context as for Confluent's
// deserializers. The schema may be under another subject, so a registry that refuses is asked again without one.
func (c Client) LoadID(ctx context.Context, id uint32, subject string) (catalog.Version, error) {
	path := fmt.Sprint("/schemas/ids/", id)
	if subject != "" {
		v, err := c.load(ctx, path+"?subject="+url.QueryEscape(subject))
		if f, failed := errors.AsType[*Failure](err); !failed || (f.Status != http.StatusNotFound && f.Status != http.StatusForbidden) {
			return v, err
		}
	}
	return c.load(ctx, path)
}

// LoadGUID returns the schema of a record's GUID.
func (c Client) LoadGUID(ctx context.Context, guid string) (catalog.Version, error) {
	return c.load(ctx, "/schemas/guids/"+guid)
}

// Sources loads the references of a schema, including soft-deleted ones, and returns the sources for a parser.
func (c Client) Sources(ctx context.Context, root catalog.Version) ([]schema.Source, error) {
	return catalog.Sources(root, func(subject string, number int) (catalog.Definition, error) {
		v, err := c.load(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", segment(subject), number))
		if err != nil {
			err = fmt.Errorf("its reference to version %d of %q: %w", number, subject, err)
		}
		return v.Definition, err
	})
}
