// Package gcsstore is an object store on Google Cloud Storage, through its JSON API. An object's version is its
// generation.
//
// Google's libraries provide the credentials and parse the errors. Its generated clients are not used, because even
// the one for JSON links gRPC and OpenTelemetry, which take 5 MB.
package gcsstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/api/googleapi"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// DefaultEndpoint is the endpoint of Google Cloud Storage.
const DefaultEndpoint = "https://storage.googleapis.com"

// maxJSONBytes limits a response other than a download. A full listing with the longest names has about 1 MiB.
const maxJSONBytes = 16 << 20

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

// object is the part of the API's object resource that a Service uses.
type object struct {
	Name       string    `json:"name"`
	Generation string    `json:"generation,omitzero"`
	Size       *int64    `json:"size,omitzero,string"`
	Updated    time.Time `json:"updated,omitzero"`
	MD5        []byte    `json:"md5Hash,omitzero"`
	CRC32C     []byte    `json:"crc32c,omitzero"`
}

func (o object) info() objstore.Info {
	return httpstore.InfoOf(&o.Name, o.Size, &o.Generation, &o.Updated)
}

// request is a request for the bucket's objects.
type request struct {
	method, key string // key is empty for a listing or an upload
	query       url.Values
	header      http.Header
	upload      io.Reader
	uploadBytes int64
}

// send returns a successful response, or an error.
func (s *Service) send(ctx context.Context, r request) (*http.Response, error) {
	path := strings.TrimSuffix("/storage/v1/b/"+s.bucket+"/o/"+url.PathEscape(r.key), "/")
	if r.upload != nil {
		path = "/upload" + path
	}
	req, err := http.NewRequestWithContext(ctx, r.method, s.endpoint+path+"?"+r.query.Encode(), r.upload)
	if err != nil {
		return nil, err
	}
	if req.ContentLength = r.uploadBytes; r.header != nil {
		req.Header = r.header
	}
	if s.tokens.Lookup != nil {
		token, err := s.tokens.Get(ctx)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := s.client.Do(req)
	if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer resp.Body.Close()
	resp.Body = io.NopCloser(io.LimitReader(resp.Body, maxJSONBytes))
	failure, _ := errors.AsType[*googleapi.Error](googleapi.CheckResponse(resp))
	return nil, s.classify(ctx, r.key, resp.StatusCode, failure)
}

// exchange sends a request and decodes the response into v.
func (s *Service) exchange(ctx context.Context, r request, v any) error {
	resp, err := s.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxJSONBytes))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}

// classify maps the failure of a request for key to an error of an httpstore.Service.
func (s *Service) classify(ctx context.Context, key string, status int, e *googleapi.Error) error {
	message := cmp.Or(e.Message, e.Body) // the errors of downloads are plain text
	detail := fmt.Sprintf("HTTP %d: %.200q", status, message)
	switch {
	case status == http.StatusNotFound && key != "" && message == "No such object: "+s.bucket+"/"+key:
		return objstore.ErrNotExist
	case status == http.StatusNotFound && key != "":
		return s.confirmMissing(ctx, key)
	case status == http.StatusNotFound && e.Message != "":
		return fmt.Errorf("%w: %s at %s", objstore.ErrNoBucket, s.bucket, s.endpoint)
	case status == http.StatusBadRequest && strings.Contains(strings.ToUpper(message), "CRC32C"):
		return fmt.Errorf("%w: %s", httpstore.ErrChecksum, detail)
	}
	return httpstore.StatusError(status, detail)
}

// confirmMissing settles a 404 with a listing, because the API has no code that tells a missing object from a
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

// Put implements httpstore.Service. It sends one multipart request, whose first part has the checksum.
func (s *Service) Put(ctx context.Context, key string, body httpstore.Body, cond objstore.Condition) (objstore.Version, error) {
	query := url.Values{"uploadType": {"multipart"}}
	if cond.Absent {
		query.Set("ifGenerationMatch", "0")
	} else if cond.Match != "" {
		if generation, err := strconv.ParseInt(string(cond.Match), 10, 64); err != nil || generation <= 0 {
			return "", objstore.ErrPrecondition
		}
		query.Set("ifGenerationMatch", string(cond.Match))
	}
	resource, err := json.Marshal(object{Name: key, MD5: body.MD5, CRC32C: body.CRC32C})
	if err != nil {
		return "", err
	}
	boundary := rand.Text()
	head := fmt.Appendf(nil, "--%s\r\nContent-Type: application/json\r\n\r\n%s\r\n--%[1]s\r\nContent-Type: application/octet-stream\r\n\r\n", boundary, resource)
	tail := fmt.Appendf(nil, "\r\n--%s--\r\n", boundary)
	var stored object
	err = s.exchange(ctx, request{
		method: http.MethodPost, query: query, header: http.Header{"Content-Type": {"multipart/related; boundary=" + boundary}},
		upload: io.MultiReader(bytes.NewReader(head), body, bytes.NewReader(tail)), uploadBytes: int64(len(head)+len(tail)) + body.Size,
	}, &stored)
	return stored.info().Version, err
}

// Get implements httpstore.Service.
func (s *Service) Get(ctx context.Context, key string, off, n int64) (httpstore.Download, error) {
	resp, err := s.send(ctx, request{
		method: http.MethodGet, key: key, query: url.Values{"alt": {"media"}}, header: http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", off, off+n-1)}},
	})
	if err != nil {
		return httpstore.Download{}, err
	}
	o := object{Name: key, Generation: resp.Header.Get("X-Goog-Generation"), Size: &resp.ContentLength}
	if size, err := strconv.ParseInt(resp.Header.Get("X-Goog-Stored-Content-Length"), 10, 64); err == nil {
		o.Size = &size
	}
	o.Updated, _ = http.ParseTime(resp.Header.Get("Last-Modified"))
	return httpstore.Download{Info: o.info(), ContentRange: resp.Header.Get("Content-Range"), Body: resp.Body}, nil
}

// Stat implements httpstore.Service.
func (s *Service) Stat(ctx context.Context, key string) (objstore.Info, error) {
	var o object
	err := s.exchange(ctx, request{method: http.MethodGet, key: key}, &o)
	return o.info(), err
}

// Delete implements httpstore.Service.
func (s *Service) Delete(ctx context.Context, key string) error {
	resp, err := s.send(ctx, request{method: http.MethodDelete, key: key})
	if err == nil {
		resp.Body.Close()
	}
	return err
}

// List implements httpstore.Service.
func (s *Service) List(ctx context.Context, prefix, token string) ([]objstore.Info, string, error) {
	return s.list(ctx, prefix, token, objstore.MaxPage)
}

func (s *Service) list(ctx context.Context, prefix, token string, limit int) (page []objstore.Info, next string, err error) {
	query := url.Values{"prefix": {prefix}, "maxResults": {strconv.Itoa(limit)}, "fields": {"kind,nextPageToken,items(name,generation,size,updated)"}}
	if token != "" {
		query.Set("pageToken", token)
	}
	var listing struct {
		Kind, NextPageToken string
		Items               []object
	}
	if err := s.exchange(ctx, request{method: http.MethodGet, query: query}, &listing); err != nil {
		return nil, "", err
	}
	if listing.Kind != "storage#objects" {
		return nil, "", httpstore.ErrNotListing
	}
	for _, o := range listing.Items {
		page = append(page, o.info())
	}
	return page, listing.NextPageToken, nil
}
