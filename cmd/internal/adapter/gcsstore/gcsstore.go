// Package gcsstore is an object store on Google Cloud Storage, through its JSON API. An object's version is its
// generation.
package gcsstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/api/googleapi"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// DefaultEndpoint is the endpoint of Google Cloud Storage.
const DefaultEndpoint = "https://storage.googleapis.com"

// Config says which bucket a Service uses, and how to reach it.
type Config struct {
	Bucket string
	// Endpoint is a URL without a path. Empty means [DefaultEndpoint]. An http endpoint gets no credentials.
	Endpoint string
	// CredentialsFile defaults to $GOOGLE_APPLICATION_CREDENTIALS.
	CredentialsFile string
	// WorkloadIdentity allows credentials from the metadata server or from a federation.
	WorkloadIdentity bool
}

// Service implements httpstore.Service on one bucket.
type Service struct {
	bucket, endpoint string
	client           *httpstore.Client
	tokens           httpstore.Credentials[string]
}

// New validates cfg and returns a Service. It sends no request and looks up no credentials.
func New(cfg Config) (*Service, error) {
	s := &Service{bucket: cfg.Bucket, endpoint: cmp.Or(cfg.Endpoint, DefaultEndpoint), client: httpstore.NewClient()}
	if strings.HasPrefix(s.endpoint, "https:") {
		s.tokens.Lookup = identity{cfg.CredentialsFile, cfg.WorkloadIdentity, s.client}.lookup
	} else if cfg.CredentialsFile != "" || cfg.WorkloadIdentity {
		return nil, errors.New("credentials need an https endpoint")
	}
	return s, nil
}

// Close implements httpstore.Service.
func (s *Service) Close() {
	s.tokens.Stop()
	s.client.Transport.CloseIdleConnections()
}

// infoOf describes an object. Its size is -1 if the response was not an object resource.
func infoOf(o object) objstore.Info {
	if o.Generation == 0 {
		return objstore.Info{Size: -1}
	}
	updated, _ := time.Parse(time.RFC3339, o.Updated)
	return httpstore.InfoOf(&o.Name, new(int64(o.Size)), new(strconv.FormatInt(o.Generation, 10)), &updated)
}

// classify maps the result of a request for key to an error of an httpstore.Service. The key is empty for a listing
// or an upload.
func (s *Service) classify(ctx context.Context, key string, err error) error {
	e, ok := errors.AsType[*googleapi.Error](err)
	if !ok {
		return err
	}
	message := cmp.Or(e.Message, e.Body) // the errors of downloads are plain text
	detail := fmt.Sprintf("HTTP %d: %.500q", e.Code, message)
	violatesPolicy := func(item googleapi.ErrorItem) bool { return item.Reason == "orgPolicyConstraintFailed" }
	switch {
	case e.Code == http.StatusNotFound && key != "" && message == "No such object: "+s.bucket+"/"+key:
		return objstore.ErrNotExist
	case e.Code == http.StatusNotFound && key != "":
		return s.confirmMissing(ctx, key)
	case e.Code == http.StatusNotFound && e.Message != "":
		return fmt.Errorf("%w: %s at %s: %s", objstore.ErrNoBucket, s.bucket, s.endpoint, detail)
	case slices.ContainsFunc(e.Errors, violatesPolicy): // it has the status of a lost race
		return fmt.Errorf("%w: %s", objstore.ErrDenied, detail)
	case e.Code == http.StatusBadRequest && strings.Contains(strings.ToUpper(message), "CRC32C"):
		return fmt.Errorf("%w: %s", httpstore.ErrChecksum, detail)
	}
	return httpstore.StatusError(e.Code, detail)
}

// confirmMissing checks a 404 with a listing, because the API has no code that tells a missing object from a
// missing bucket. If the object exists, it is the first of those that begin with its key.
func (s *Service) confirmMissing(ctx context.Context, key string) error {
	switch page, next, err := s.list(ctx, key, "", 1); {
	case err != nil:
		return err
	case len(page) == 0 && next != "", len(page) > 0 && page[0].Key == key:
		return httpstore.ErrRepeat
	}
	return objstore.ErrNotExist
}

// Put implements httpstore.Service.
func (s *Service) Put(ctx context.Context, key string, body httpstore.Body, cond objstore.Condition) (objstore.Version, error) {
	query := url.Values{"uploadType": {"multipart"}}
	if cond.Absent {
		query.Set("ifGenerationMatch", "0")
	} else if cond.Match != "" {
		generation, err := strconv.ParseInt(string(cond.Match), 10, 64)
		if err != nil || generation <= 0 {
			return "", objstore.ErrPrecondition
		}
		query.Set("ifGenerationMatch", strconv.FormatInt(generation, 10))
	}
	req, err := s.newRequest(ctx, http.MethodPost, uploadPath, "", query)
	if err != nil {
		return "", err
	}
	if err := attachUpload(req, key, body); err != nil {
		return "", err
	}
	var stored object
	if err := s.call(req, &stored); err != nil {
		return "", s.classify(ctx, "", err)
	}
	return infoOf(stored).Version, nil
}

// Get implements httpstore.Service.
func (s *Service) Get(ctx context.Context, key string, off, n int64) (httpstore.Download, error) {
	req, err := s.newRequest(ctx, http.MethodGet, objectPath, key, url.Values{"alt": {"media"}})
	if err != nil {
		return httpstore.Download{}, err
	}
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	resp, err := s.send(req)
	if err != nil {
		return httpstore.Download{}, s.classify(ctx, key, err)
	}
	size, err := strconv.ParseInt(resp.Header.Get("X-Goog-Stored-Content-Length"), 10, 64)
	if err != nil {
		size = resp.ContentLength
	}
	modified, _ := http.ParseTime(resp.Header.Get("Last-Modified"))
	info := httpstore.InfoOf(&key, &size, new(resp.Header.Get("X-Goog-Generation")), &modified)
	return httpstore.Download{Info: info, ContentRange: resp.Header.Get("Content-Range"), Body: resp.Body}, nil
}

// Stat implements httpstore.Service.
func (s *Service) Stat(ctx context.Context, key string) (objstore.Info, error) {
	req, err := s.newRequest(ctx, http.MethodGet, objectPath, key, nil)
	if err != nil {
		return objstore.Info{}, err
	}
	var stored object
	if err := s.call(req, &stored); err != nil {
		return objstore.Info{}, s.classify(ctx, key, err)
	}
	return infoOf(stored), nil
}

// Delete implements httpstore.Service.
func (s *Service) Delete(ctx context.Context, key string) error {
	req, err := s.newRequest(ctx, http.MethodDelete, objectPath, key, nil)
	if err != nil {
		return err
	}
	return s.classify(ctx, key, s.call(req, nil))
}

// List implements httpstore.Service.
func (s *Service) List(ctx context.Context, prefix, token string) ([]objstore.Info, string, error) {
	return s.list(ctx, prefix, token, objstore.MaxPage)
}

func (s *Service) list(ctx context.Context, prefix, token string, limit int64) (page []objstore.Info, next string, err error) {
	query := url.Values{
		"prefix": {prefix}, "maxResults": {strconv.FormatInt(limit, 10)}, "prettyPrint": {"false"},
		"fields": {"kind,nextPageToken,items(name,generation,size,updated)"},
	}
	if token != "" {
		query.Set("pageToken", token)
	}
	req, err := s.newRequest(ctx, http.MethodGet, bucketPath, "", query)
	if err != nil {
		return nil, "", err
	}
	var found listing
	if err := s.call(req, &found); err != nil {
		return nil, "", s.classify(ctx, "", err)
	}
	if found.Kind != "storage#objects" {
		return nil, "", httpstore.ErrNotListing
	}
	for _, o := range found.Items {
		page = append(page, infoOf(o))
	}
	return page, found.NextPageToken, nil
}
