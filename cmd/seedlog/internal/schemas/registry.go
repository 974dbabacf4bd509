package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	requestTimeout = 5 * time.Second
	// The limits of one schema with its references.
	fetchTimeout   = 30 * time.Second
	sourceMaxBytes = 4 << 20
	referencesMax  = 200
)

// registry is a client of the schema registry's REST API. Only one goroutine at a time may use it.
type registry struct {
	servers []server
	current int // the server that responded last
}

// server is one address of a registry. Its URL has no credentials, so errors may show it.
type server struct {
	url           string
	authorization string
	client        *http.Client
}

// unavailableError is a failure that would be the same for every schema.
type unavailableError struct{ error }

// source is the text of a schema, with the name by which other schemas refer to it.
type source struct{ name, text string }

// definition is a schema as the registry returns it.
type definition struct {
	Type       string `json:"schemaType"`
	Text       string `json:"schema"`
	References []reference
}

type reference struct {
	Name, Subject string
	Version       int
}

// fetch returns the type of a schema, and its sources in the order that newCodec needs.
func (r *registry) fetch(id uint32) (schemaType string, sources []source, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	root, err := r.get(ctx, fmt.Sprint("/schemas/ids/", id))
	if err != nil {
		return "", nil, err
	}
	if root.Type == typeJSON {
		return typeJSON, nil, nil
	}
	tree := referenceTree{registry: r, seen: map[reference]bool{}}
	err = tree.add(ctx, fmt.Sprint("schema-", id), root)
	return cmp.Or(root.Type, typeAvro), tree.sources, err
}

// referenceTree collects the sources of a schema.
type referenceTree struct {
	registry *registry
	seen     map[reference]bool
	sources  []source
	bytes    int
}

func (t *referenceTree) add(ctx context.Context, name string, d definition) error {
	if t.bytes += len(d.Text); t.bytes > sourceMaxBytes {
		return errSourceSize
	}
	for _, ref := range d.References {
		if t.seen[ref] {
			continue
		}
		if t.seen[ref] = true; len(t.seen) > referencesMax {
			return fmt.Errorf("it has more than %d references", referencesMax)
		}
		// Old records may need a version that has been soft-deleted.
		referenced, err := t.registry.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(ref.Subject), ref.Version))
		if err != nil {
			return fmt.Errorf("its reference to version %d of %q: %w", ref.Version, ref.Subject, err)
		}
		if err := t.add(ctx, ref.Name, referenced); err != nil {
			return err
		}
	}
	t.sources = append(t.sources, source{name, d.Text})
	return nil
}

var errSourceSize = fmt.Errorf("it is larger than %d MiB with its references", sourceMaxBytes>>20)

// get tries each server until one is available.
func (r *registry) get(ctx context.Context, path string) (d definition, err error) {
	for range r.servers {
		d, err = r.servers[r.current].get(ctx, path)
		if _, down := errors.AsType[unavailableError](err); !down {
			break
		}
		r.current = (r.current + 1) % len(r.servers)
	}
	return d, err
}

// get never quotes the body of a failed response, in which a proxy might repeat the credentials.
func (s server) get(ctx context.Context, path string) (d definition, err error) {
	status, body, err := s.request(ctx, path)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return d, s.unavailable("did not respond in time")
	case err != nil:
		return d, s.unavailable("cannot be reached: %v", err)
	case status == http.StatusNotFound:
		return d, fmt.Errorf("the registry at %s does not have it", s.url)
	case status == http.StatusForbidden:
		return d, fmt.Errorf("the registry at %s does not allow this user to read it", s.url)
	case status == http.StatusUnauthorized && s.authorization == "":
		return d, s.unavailable("needs credentials: set %s in the file of --command-config", userInfoProperty)
	case status == http.StatusUnauthorized:
		return d, s.unavailable("refuses the credentials")
	case status >= http.StatusBadGateway, status == http.StatusTooManyRequests:
		return d, s.unavailable("responds with status %d", status)
	case status != http.StatusOK:
		return d, fmt.Errorf("the registry at %s responds with status %d", s.url, status)
	case len(body) > sourceMaxBytes:
		return d, errSourceSize
	case json.Unmarshal(body, &d) != nil || d.Text == "":
		return d, fmt.Errorf("the response from %s is not a schema; check --schema-registry", s.url)
	}
	return d, nil
}

func (s server) unavailable(format string, args ...any) error {
	return unavailableError{fmt.Errorf("the registry at %s %s", s.url, fmt.Sprintf(format, args...))}
}

func (s server) request(ctx context.Context, path string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if s.authorization != "" {
		req.Header.Set("Authorization", s.authorization)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, nil, errors.Unwrap(err) // without the method and the URL
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, sourceMaxBytes+1))
	return resp.StatusCode, body, err
}
