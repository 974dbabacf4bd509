package rest

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema/anyschema"
)

// OnlyHosts refuses a request unless its Host is an IP address, a name of loopback or one of the given names. That stops DNS rebinding, in which a
// web site points its own name at a registry on loopback to read it. No site can have the names by which containers reach their host.
func OnlyHosts(names []string, next http.Handler) http.HandlerFunc {
	names = append([]string{"localhost", "host.docker.internal", "host.containers.internal", "host.testcontainers.internal"}, names...)
	withoutPort := func(host string) string { return strings.TrimSuffix((&url.URL{Host: host}).Hostname(), ".") }
	return func(w http.ResponseWriter, r *http.Request) {
		host := withoutPort(r.Host)
		// Health checks over HTTP/1.0 send no Host, and browsers resolve *.localhost without DNS.
		withoutDNS := host == "" || net.ParseIP(host) != nil || strings.HasSuffix(host, ".localhost")
		if withoutDNS || slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(withoutPort(name), host) }) {
			next.ServeHTTP(w, r)
			return
		}
		const message = "The registry does not serve this host name. Use an IP address, or allow the name with `seedlog registry --allow-host`."
		respond(w, r, http.StatusForbidden, catalog.Errorf(codeForbidden, message))
	}
}

// usualSchemaMaxBytes is about the default of max.message.bytes.
const usualSchemaMaxBytes = 1 << 20

// checkSize refuses a schema that the topic cannot take, before it is parsed. It asks the cluster only for an unusual size.
func (a *API) checkSize(r *request) error {
	size := anyschema.StoredSize(r.given.Type, r.given.Text) + len(r.given.Metadata) + len(r.given.RuleSet)
	if size <= usualSchemaMaxBytes {
		return nil
	}
	var versions []catalog.Version
	a.store.View(func(c *catalog.Catalog) { versions, _ = c.Versions(r.subject, true) }) // a missing subject has none
	if slices.ContainsFunc(versions, func(v catalog.Version) bool { return size <= anyschema.StoredSize(v.Type, v.Text) }) {
		return nil // the request may be for that version, whatever the limit is now
	}
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	limit, err := a.store.BatchMaxBytes(ctx)
	if err == nil && size > limit {
		return errTooLarge
	}
	return err
}

var errTooLarge = &catalog.Error{Code: catalog.SchemaTooLarge, Message: "The schema is too large for the topic's max.message.bytes."}
