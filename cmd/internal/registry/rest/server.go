package rest

import (
	"context"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/store"
)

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
