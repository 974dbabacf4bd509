package rest

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
)

// bodyMaxBytes leaves room for the escapes of the largest schema.
const bodyMaxBytes = 2 * schema.SourceMaxBytes

// request holds the parsed parts of a request. Those that its path lacks are zero.
type request struct {
	*http.Request
	query       url.Values
	subject     string
	version, id int
	body        []byte
	given       catalog.Registration // the body of a POST
	// propagatesTags is set if the body asks for the tags of the last version.
	propagatesTags bool
	responseHeader http.Header
}

func parseRequest(w http.ResponseWriter, r *http.Request) (req *request, err error) {
	req = &request{Request: r, responseHeader: w.Header()}
	if req.query, err = parseQuery(r, w.Header()); err != nil {
		return nil, err
	}
	if name := r.PathValue("subject"); name != "" {
		if req.subject, err = catalog.ParseSubject(name); err != nil {
			return nil, err
		}
	}
	// Serializers name the subject with an ID, because an ID has another meaning in each context.
	if name := req.query.Get("subject"); strings.HasPrefix(name, ":.") && name != ":.:" {
		if _, err = catalog.ParseSubject(name); err != nil {
			return nil, err
		}
	}
	if text := r.PathValue("version"); text != "" {
		if req.version, err = parseVersion(text); err != nil {
			return nil, err
		}
	}
	if text := r.PathValue("id"); text != "" {
		req.subject = strings.TrimPrefix(req.query.Get("subject"), ":.:")
		if req.id, err = strconv.Atoi(text); err != nil {
			return nil, catalog.Errorf(http.StatusNotFound, "HTTP 404 Not Found")
		}
	}
	if r.Method == http.MethodPost || r.Method == http.MethodPut {
		req.body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, bodyMaxBytes))
	}
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, catalog.Errorf(catalog.SchemaTooLarge, "The request is larger than %d MiB.", bodyMaxBytes>>20)
	} else if err != nil {
		return nil, catalog.Errorf(http.StatusBadRequest, "The request cannot be read: %v", err)
	}
	if r.Method == http.MethodPost {
		req.given, err = req.registration()
	}
	return req, err
}

// resolved returns a copy with the subject that an alias stands for.
func (r *request) resolved(c *catalog.Catalog) (resolved *request, err error) {
	resolved = new(*r)
	resolved.subject, err = c.Resolve(r.subject)
	return resolved, err
}

func parseVersion(text string) (int, error) {
	if strings.EqualFold(text, "latest") || text == "-1" {
		return catalog.Latest, nil
	}
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 || number > math.MaxInt32 {
		return 0, catalog.Errorf(catalog.InvalidVersion,
			`The specified version '%.40s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`, text)
	}
	return number, nil
}

func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

func (r *request) deletedOnly() bool { return r.flag("deletedOnly") || r.flag("deleted_only") }

// decode parses the body. It refuses one that is not UTF-8, because decoding would silently replace characters.
func (r *request) decode(into any) error {
	if !utf8.Valid(r.body) {
		return catalog.Errorf(http.StatusBadRequest, "The body is not UTF-8.")
	}
	err := json.Unmarshal(r.body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		field := cmp.Or(wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:], "the whole")
		return catalog.Errorf(http.StatusUnprocessableEntity,
			"In the body, %s must not be of the type %.40s. A schema is sent as a string.", field, wrong.Value)
	} else if err != nil {
		return catalog.Errorf(http.StatusBadRequest, "The body is not JSON: %v", err)
	}
	return nil
}

func (r *request) registration() (catalog.Registration, error) {
	var body struct {
		catalog.Registration
		TagsToAdd     []json.RawMessage `json:"schemaTagsToAdd"`
		TagsToRemove  []json.RawMessage `json:"schemaTagsToRemove"`
		PropagateTags bool              `json:"propagateSchemaTags"`
	}
	err := r.decode(&body)
	if err == nil && len(body.TagsToAdd)+len(body.TagsToRemove) > 0 {
		err = errTags
	}
	r.propagatesTags = body.PropagateTags
	return body.Registration, err
}

var errTags = catalog.Errorf(catalog.InvalidSchema, "Tags are not supported.")

// page applies the parameters offset and limit to a list.
func page[T any](r *request, all []T) []T {
	offset, _ := strconv.Atoi(r.query.Get("offset")) // a missing one is 0
	all = all[min(max(offset, 0), len(all)):]
	if limit, err := strconv.Atoi(r.query.Get("limit")); err == nil && limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return all
}
