package serde

import (
	"context"
	"errors"
	"time"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/client"
	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/anyschema"
)

// fetchTimeout limits the loading of one schema with its references.
const fetchTimeout = 30 * time.Second

func fetchFrom(registry client.Client) fetchFunc {
	return func(l lookup) (schema.Type, []schema.Source, error) {
		ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
		defer cancel()
		root, err := l.load(ctx, registry)
		switch {
		case err != nil:
			return "", nil, err
		case root.EncodesPayload():
			return "", nil, errors.New("it has encoding rules, such as for encryption, which are not supported")
		case root.Type == schema.JSON:
			return schema.JSON, nil, nil
		}
		sources, err := registry.Sources(ctx, root)
		return root.SchemaType(), sources, err
	}
}

func (l lookup) load(ctx context.Context, registry client.Client) (catalog.Version, error) {
	switch {
	case l.guid != "":
		return registry.LoadGUID(ctx, l.guid)
	case l.topic == "":
		return registry.LoadID(ctx, l.id, "")
	}
	return registry.LoadID(ctx, l.id, l.topic+"-"+l.part.String())
}

// parseVersion parses a schema with its references.
func parseVersion(ctx context.Context, registry client.Client, v catalog.Version) (schema.Schema, error) {
	sources, err := registry.Sources(ctx, v)
	if err != nil {
		return nil, err
	}
	return anyschema.Parse(v.SchemaType(), sources, schema.Lenient)
}
