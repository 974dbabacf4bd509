package rest

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
)

// IgnoredHeader is set in a response once for each parameter of the request that has had no effect.
const IgnoredHeader = "Seedlog-Ignored"

// ignoredMax limits the parameters that a response names.
const ignoredMax = 20

// parseQuery returns the parameters that have an effect, and names the others in the header. Like Confluent's registry, it
// ignores an unknown parameter, and takes every value of a flag besides "true" for false. It does not look at the path,
// because clients send the same parameters with several kinds of request.
func parseQuery(r *http.Request, header http.Header) (url.Values, error) {
	query := url.Values{}
	// url.ParseQuery would drop a parameter with a semicolon, which is an ordinary character for Confluent's registry.
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name) // an unreadable name is unknown
		value, err := url.QueryUnescape(value)
		if err != nil && takesText(name) {
			return nil, catalog.Errorf(http.StatusBadRequest, "The parameter %s cannot be read: %v", name, err)
		}
		query.Add(name, value)
	}

	for _, name := range slices.Sorted(maps.Keys(query)) {
		value := strings.ToLower(query.Get(name))
		switch {
		case value == "" || isSupported(name, value):
			continue
		case misleadsIfIgnored(r.Method, name, value):
			return nil, catalog.Errorf(http.StatusUnprocessableEntity, "The parameter %.80q is not supported with the value %.80q.", name, value)
		case len(header.Values(IgnoredHeader)) < ignoredMax:
			header.Add(IgnoredHeader, url.QueryEscape(name[:min(len(name), 80)]))
		}
		delete(query, name)
	}
	return query, nil
}

func takesText(name string) bool {
	return slices.Contains([]string{"subject", "subjectPrefix", "contextPrefix", "key", "value", "ruleType"}, name)
}

// isSupported also knows deleted_only and reference_format, which Confluent's Python client sends.
func isSupported(name, value string) bool {
	switch name {
	case "aliases", "defaultToGlobal", "deleted", "deletedOnly", "deleted_only", "fetchMaxId", "force", "latestOnly", "normalize", "permanent", "verbose":
		return value == "true" || value == "false"
	case "offset", "limit":
		_, err := strconv.Atoi(value)
		return err == nil
	case "format":
		return slices.Contains([]string{"default", "resolved", "serialized", "ignore_extensions"}, value)
	case "referenceFormat", "reference_format":
		return value == "qualified" // a subject of the default context is its own qualified form
	}
	return takesText(name)
}

// misleadsIfIgnored reports whether a success would tell the client something false: that a schema has no tags, such as
// those of personal data, or that a soft deletion was permanent.
func misleadsIfIgnored(method, name, value string) bool {
	switch name {
	case "findTags":
		return value != "false"
	case "permanent":
		return method == http.MethodDelete && slices.Contains([]string{"1", "t", "y", "yes", "on"}, value)
	}
	return false
}
