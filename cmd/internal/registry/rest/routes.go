package rest

import (
	"context"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/store"
)

var routes = []route{
	{method: "GET", path: "/{$}", read: constant(struct{}{}), immutable: true},
	{method: "GET", path: "/contexts", read: listContexts, immutable: true},
	{method: "GET", path: "/v1/metadata/id", ask: clusterIDs},
	{method: "GET", path: "/v1/metadata/version", read: constant(apiVersion), immutable: true},
	{method: "GET", path: "/v1/metadata/deployment", read: constant(map[string][]string{"attributes": {}}), immutable: true},
	{method: "GET", path: "/schemas/types", read: constant([]schema.Type{schema.JSON, schema.Protobuf, schema.Avro}), immutable: true},
	{method: "GET", path: "/schemas", read: listSchemas},
	{method: "GET", path: "/schemas/ids/{id}", read: schemaByID, immutable: true},
	{method: "GET", path: "/schemas/ids/{id}/schema", read: textByID, immutable: true},
	{method: "GET", path: "/schemas/ids/{id}/subjects", read: subjectsOfID},
	{method: "GET", path: "/schemas/ids/{id}/versions", read: versionsOfID},
	{method: "GET", path: "/schemas/guids/{guid}", read: schemaByGUID, immutable: true},
	{method: "GET", path: "/schemas/guids/{guid}/ids", read: idsOfGUID},

	{method: "GET", path: "/subjects", read: listSubjects},
	{method: "POST", path: "/subjects/{subject}", read: lookUp},
	{method: "DELETE", path: "/subjects/{subject}", write: deleteSubject},
	{method: "GET", path: "/subjects/{subject}/metadata", read: latestWithMetadata},
	{method: "GET", path: "/subjects/{subject}/versions", read: listVersions},
	{method: "POST", path: "/subjects/{subject}/versions", write: register},
	{method: "GET", path: "/subjects/{subject}/versions/{version}", read: getVersion},
	{method: "DELETE", path: "/subjects/{subject}/versions/{version}", write: deleteVersion},
	{method: "GET", path: "/subjects/{subject}/versions/{version}/schema", read: textOfVersion},
	{method: "GET", path: "/subjects/{subject}/versions/{version}/referencedby", read: referencedBy},
	{method: "POST", path: "/compatibility/subjects/{subject}/versions", read: checkCompatibility},
	{method: "POST", path: "/compatibility/subjects/{subject}/versions/{version}", read: checkCompatibility},

	{method: "GET", path: "/config", read: getConfig},
	{method: "PUT", path: "/config", write: setConfig},
	{method: "DELETE", path: "/config", write: deleteConfig},
	{method: "GET", path: "/config/{subject}", read: getConfig},
	{method: "PUT", path: "/config/{subject}", write: setConfig},
	{method: "DELETE", path: "/config/{subject}", write: deleteConfig},
	{method: "GET", path: "/mode", read: getMode},
	{method: "PUT", path: "/mode", write: setMode},
	{method: "DELETE", path: "/mode", write: deleteMode},
	{method: "GET", path: "/mode/{subject}", read: getMode},
	{method: "PUT", path: "/mode/{subject}", write: setMode},
	{method: "DELETE", path: "/mode/{subject}", write: deleteMode},
}

func constant(body any) func(*request, *catalog.Catalog) (any, error) {
	return func(*request, *catalog.Catalog) (any, error) { return body, nil }
}

// apiVersion names the release of Confluent's registry whose API this one follows, because tools choose their requests by it.
var apiVersion = map[string]string{"version": "8.1.1", "commitId": "seedlog"}

func clusterIDs(ctx context.Context, s *store.Store) (any, error) {
	id, err := s.ClusterID(ctx)
	clusters := map[string]string{"kafka-cluster": id, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}}, err
}

func listContexts(r *request, _ *catalog.Catalog) (any, error) {
	const defaultContext = "."
	if !strings.HasPrefix(defaultContext, r.query.Get("contextPrefix")) {
		return []string{}, nil
	}
	return page(r, []string{defaultContext}), nil
}
