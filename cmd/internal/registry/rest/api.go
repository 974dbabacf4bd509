// Package rest serves Confluent's REST API of a schema registry from a store.
package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/store"
)

const (
	contentType = "application/vnd.schemaregistry.v1+json"
	// StaleHeader is set in a response that comes from memory, because the cluster could not be asked for later changes.
	StaleHeader = "Seedlog-Stale"

	// readTimeout is how long a read waits for the cluster. It covers a failover.
	readTimeout = 3 * time.Second
	// writeTimeout is below the timeouts of the usual clients.
	writeTimeout = 20 * time.Second
	// parsersMax limits the requests that parse schemas at once, because the largest schema takes hundreds of MiB.
	parsersMax = 2
)

// The codes of the errors that are not the catalog's.
const (
	codeUnauthorized catalog.Code = 40101
	codeForbidden    catalog.Code = 40301
	codeStoreError   catalog.Code = 50001
	codeTimeout      catalog.Code = 50002
	codeUnavailable  catalog.Code = 50301
)

// API is the handler of all paths.
type API struct {
	store   *store.Store
	logins  *Logins // nil if there are none
	mux     *http.ServeMux
	metrics *metrics
	parsing chan struct{}
}

// New returns the handler. Without logins, it lets everybody read and write.
func New(s *store.Store, logins *Logins) *API {
	a := &API{store: s, logins: logins, mux: http.NewServeMux(), metrics: newMetrics(s), parsing: make(chan struct{}, parsersMax)}
	paths := map[string]bool{}
	for _, r := range routes {
		a.mux.Handle(r.method+" "+r.path, a.handler(r.followingAliases()))
		paths[r.path] = true
	}
	for path := range paths {
		a.mux.Handle(path, refusal(http.StatusMethodNotAllowed, "HTTP 405 Method Not Allowed"))
	}
	a.mux.Handle("/", refusal(http.StatusNotFound, "HTTP 404 Not Found"))
	a.addMonitoring()
	return a
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if path := r.URL.EscapedPath(); len(path) > 1 && strings.HasSuffix(path, "/") {
		r.URL.Path = strings.TrimSuffix(r.URL.Path, "/")
		r.URL.RawPath = strings.TrimSuffix(path, "/")
	}
	a.mux.ServeHTTP(w, r)
}

func refusal(status int, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		respond(w, r, status, &catalog.Error{Code: catalog.Code(status), Message: message})
	}
}

// route is one operation. It has exactly one of the functions `read`, `write` and `ask`.
type route struct {
	method, path string
	read         func(*request, *catalog.Catalog) (any, error)
	write        func(*request, *catalog.Catalog) (any, []catalog.Record, error)
	ask          func(context.Context, *store.Store) (any, error)
	// immutable is set if a successful read is the same at all times, so that it need not ask the cluster.
	immutable bool
}

// followingAliases lets an operation on a subject's schemas see the subject that an alias stands for. Configs and modes are the alias's own.
func (rt route) followingAliases() route {
	read, write := rt.read, rt.write
	switch {
	case !strings.Contains(rt.path, "/subjects/{subject}") && !strings.HasPrefix(rt.path, "/schemas/ids/"):
	case read != nil:
		rt.read = func(r *request, c *catalog.Catalog) (any, error) {
			r, err := r.resolved(c)
			if err != nil {
				return nil, err
			}
			return read(r, c)
		}
	default:
		rt.write = func(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
			r, err := r.resolved(c)
			if err != nil {
				return nil, nil, err
			}
			return write(r, c)
		}
	}
	return rt
}

func (a *API) handler(rt route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		status := http.StatusOK
		body, err := a.serve(rt, w, r)
		if err != nil {
			refused := asAPIError(err)
			status = refused.Status()
			body = refused
		}
		if status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", `Basic realm="Seedlog schema registry", charset="UTF-8"`)
		}
		a.metrics.count(rt, status)
		respond(w, r, status, body)
	}
}

func (a *API) serve(rt route, w http.ResponseWriter, r *http.Request) (any, error) {
	if rt.write != nil && r.Header.Get("Origin") != "" {
		// A page of any site could otherwise reach a registry on loopback, or use a login that the browser remembers.
		return nil, catalog.Errorf(codeForbidden, "A web page may not change the registry.")
	}
	verified := true
	if a.logins != nil {
		var err error
		if verified, err = a.logins.check(r, rt.write != nil, false); err != nil {
			return nil, err
		}
	}
	req, err := parseRequest(w, r)
	if err != nil {
		return nil, err
	}
	if err := a.checkSize(req); err != nil {
		return nil, err
	}
	if rt.ask != nil {
		ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
		defer cancel()
		return rt.ask(ctx, a.store)
	}
	if rt.write == nil {
		return a.read(rt, req, w.Header())
	}
	return a.write(rt, req, w.Header(), verified)
}

var errWouldChange = errors.New("the request would change the registry")

// write treats a request that changes nothing as a read. Serializers register their schema at each start, and can then
// also start while the cluster is away. Only a login that is `verified` lately may change something.
func (a *API) write(rt route, req *request, header http.Header, verified bool) (result any, err error) {
	unchanged := route{read: func(req *request, c *catalog.Catalog) (any, error) {
		result, records, err := rt.write(req, c)
		if len(records) > 0 {
			err = errWouldChange
		}
		return result, err
	}}
	if _, err := a.view(unchanged, req); err == nil {
		if result, err = a.read(unchanged, req, header); err == nil {
			return result, nil
		}
	}
	if !verified {
		verified, err = a.logins.check(req.Request, true, true)
	}
	if !verified {
		return nil, cmp.Or(err, catalog.Errorf(codeUnavailable, "The cluster cannot verify the login at the moment."))
	}
	ctx, cancel := context.WithTimeout(req.Context(), writeTimeout)
	defer cancel()
	err = a.store.Write(ctx, func(c *catalog.Catalog) (records []catalog.Record, err error) {
		result, records, err = rt.write(req, c)
		return records, err
	})
	return result, err
}

// read answers from the newest state. While the cluster is away, it answers from memory what it finds there. It never
// says that something does not exist then, because another instance may have registered it.
func (a *API) read(rt route, req *request, header http.Header) (result any, err error) {
	status := a.store.Status()
	away := status.Failure != nil && time.Since(status.FailingSince) > readTimeout
	if status.Loaded && (rt.immutable || away) {
		if result, err = a.view(rt, req); err == nil {
			if !rt.immutable {
				header.Set(StaleHeader, "true")
			}
			return result, nil
		}
	}
	ctx, cancel := context.WithTimeout(req.Context(), readTimeout)
	defer cancel()
	outage := a.store.Sync(ctx)
	result, err = a.view(rt, req)
	switch {
	case outage == nil:
		return result, err
	case err != nil || !a.store.Status().Loaded:
		return nil, outage
	}
	header.Set(StaleHeader, "true")
	return result, nil
}

// view answers from memory.
func (a *API) view(rt route, req *request) (result any, err error) {
	answer := func(c *catalog.Catalog) { result, err = rt.read(req, c) }
	if req.body == nil && !req.query.Has("format") {
		a.store.View(answer)
		return result, err
	}
	select {
	case a.parsing <- struct{}{}:
		defer func() { <-a.parsing }()
	case <-req.Context().Done():
		return nil, req.Context().Err()
	}
	a.store.Study(answer)
	return result, err
}

func asAPIError(err error) *catalog.Error {
	if refused, ok := errors.AsType[*catalog.Error](err); ok {
		return refused
	}
	if errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) {
		return errTooLarge
	}
	if errors.Is(err, store.ErrUnknownOutcome) {
		return &catalog.Error{Code: codeTimeout, Message: "Operation timed out: " + err.Error()}
	}
	if _, refused := errors.AsType[store.Refusal](err); refused {
		return &catalog.Error{Code: codeStoreError, Message: "Error in the backend data store: " + err.Error()}
	}
	return &catalog.Error{Code: codeUnavailable, Message: "The registry cannot use its topic at the moment: " + err.Error()}
}

// plainText is a response body that is sent as it is.
type plainText string

func respond(w http.ResponseWriter, r *http.Request, status int, body any) {
	h := w.Header()
	h.Set("Content-Type", responseType(r.Header.Get("Accept")))
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	// An error means that the client has left.
	if text, ok := body.(plainText); ok {
		_, _ = w.Write([]byte(text))
	} else {
		e := json.NewEncoder(w)
		e.SetEscapeHTML(false)
		_ = e.Encode(body)
	}
}

// responseType prefers the API's own type.
func responseType(accept string) string {
	for _, t := range []string{contentType, "application/vnd.schemaregistry+json", "application/json"} {
		if strings.Contains(accept, t) {
			return t
		}
	}
	return contentType
}
