package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/client"
	"seedlog/cmd/internal/schema"
	"seedlog/cmd/internal/schema/anyschema"
)

const (
	requestTimeout = 5 * time.Second
	fetchTimeout   = 30 * time.Second // of one schema with its references
)

// registry loads the schemas of records. Only one goroutine at a time may use it.
type registry struct {
	servers []server
	current int // the server that responded last
}

type server client.Server

func newRegistry(servers client.Client) *registry {
	r := new(registry)
	for _, s := range servers {
		r.servers = append(r.servers, server(s))
	}
	return r
}

// unavailableError is a failure that would be the same for every schema.
type unavailableError struct{ error }

// serverError is a failure of one server, which may concern only one schema.
type serverError struct{ error }

// refusedError means that the registry does not have a schema, or does not show it to this user.
type refusedError struct{ error }

// definition is a schema as the registry returns it.
type definition struct {
	Type       schema.Type `json:"schemaType"`
	Text       string      `json:"schema"`
	Subject    string
	References []catalog.Reference
	RuleSet    struct{ EncodingRules []rule }
}

type rule struct{ Disabled bool }

// fetch is a fetchFunc.
func (r *registry) fetch(l lookup) (schema.Type, []schema.Source, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	root, err := r.byID(ctx, l)
	switch {
	case err != nil:
		return "", nil, err
	case slices.Contains(root.RuleSet.EncodingRules, rule{Disabled: false}):
		return "", nil, errors.New("it has encoding rules, such as for encryption, which are not supported")
	case root.Type == schema.JSON:
		return schema.JSON, nil, nil
	}
	tree := referenceTree{registry: r, seen: map[string]bool{}}
	err = tree.add(ctx, fmt.Sprint("schema-", l.id), root)
	return cmp.Or(root.Type, schema.Avro), tree.sources, err
}

// byID names the topic's subject, as Confluent's deserializers do. The schema may be under another subject, so a
// registry that refuses is asked again without one.
func (r *registry) byID(ctx context.Context, l lookup) (definition, error) {
	path := fmt.Sprint("/schemas/ids/", l.id)
	if l.topic != "" {
		d, err := r.get(ctx, path+"?subject="+url.QueryEscape(l.topic+"-"+l.part.String()))
		if _, refused := errors.AsType[refusedError](err); !refused {
			return d, err
		}
	}
	return r.get(ctx, path)
}

// referenceTree collects the sources of a schema. As in Confluent's clients, a name means the first version that is
// met under it.
type referenceTree struct {
	registry *registry
	seen     map[string]bool // by name
	sources  []schema.Source
	bytes    int
}

func (t *referenceTree) add(ctx context.Context, name string, d definition) error {
	t.bytes += len(d.Text)
	if t.bytes > schema.SourceMaxBytes {
		return anyschema.ErrTooLarge
	}
	for _, ref := range d.References {
		if t.seen[ref.Name] {
			continue
		}
		t.seen[ref.Name] = true
		if len(t.seen) > schema.ReferencesMax {
			return fmt.Errorf("it has more than %d references", schema.ReferencesMax)
		}
		subject := inContextOf(d.Subject, ref.Subject)
		// Old records may need a version that has been soft-deleted.
		referenced, err := t.registry.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(subject), ref.Version))
		if err != nil {
			return fmt.Errorf("its reference to version %d of %q: %w", ref.Version, subject, err)
		}
		referenced.Subject = subject
		if err := t.add(ctx, ref.Name, referenced); err != nil {
			return err
		}
	}
	t.sources = append(t.sources, schema.Source{Name: name, Text: d.Text})
	return nil
}

// inContextOf puts a subject without a context into that of its parent. A subject with one is :.CONTEXT:NAME.
func inContextOf(parent, subject string) string {
	const prefix = ":."
	rest, qualified := strings.CutPrefix(parent, prefix)
	if !qualified || strings.HasPrefix(subject, prefix) {
		return subject
	}
	name, _, _ := strings.Cut(rest, ":")
	return prefix + name + ":" + subject
}

// get tries each server until one works.
func (r *registry) get(ctx context.Context, path string) (d definition, err error) {
	for range r.servers {
		d, err = r.servers[r.current].get(ctx, path)
		_, down := errors.AsType[unavailableError](err)
		if _, failed := errors.AsType[serverError](err); !down && !failed {
			break
		}
		r.current = (r.current + 1) % len(r.servers)
	}
	return d, err
}

// get never quotes the body of a failed response, in which a proxy might repeat the credentials.
func (s server) get(ctx context.Context, path string) (d definition, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	status, body, err := client.Server(s).Request(ctx, http.MethodGet, path, nil, schema.SourceMaxBytes)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return d, s.unavailable("did not respond in time")
	case err != nil:
		return d, s.unavailable("cannot be reached: %v", err)
	case status == http.StatusNotFound:
		return d, refusedError{fmt.Errorf("the registry at %s does not have it", s.URL)}
	case status == http.StatusForbidden:
		return d, refusedError{fmt.Errorf("the registry at %s does not allow this user to read it", s.URL)}
	case status == http.StatusUnauthorized && s.Authorization == "":
		return d, s.unavailable("needs credentials: set %s in the file of --command-config", userInfoProperty)
	case status == http.StatusUnauthorized:
		return d, s.unavailable("refuses the credentials")
	case status >= http.StatusBadGateway, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout:
		return d, s.unavailable("responds with status %d", status)
	case status == http.StatusInternalServerError:
		return d, serverError{fmt.Errorf("the registry at %s responds with status %d", s.URL, status)}
	case status != http.StatusOK:
		return d, fmt.Errorf("the registry at %s responds with status %d", s.URL, status)
	case len(body) > schema.SourceMaxBytes:
		return d, anyschema.ErrTooLarge
	case json.Unmarshal(body, &d) != nil || d.Text == "":
		return d, fmt.Errorf("the response from %s is not a schema; check --schema-registry", s.URL)
	}
	return d, nil
}

func (s server) unavailable(format string, args ...any) error {
	return unavailableError{fmt.Errorf("the registry at %s %s", s.URL, fmt.Sprintf(format, args...))}
}
