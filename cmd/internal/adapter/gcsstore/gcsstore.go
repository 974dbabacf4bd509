// Package gcsstore is an object store on Google Cloud Storage, through Google's client for the JSON API. An object's
// version is its generation.
package gcsstore

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"
	"google.golang.org/api/storage/v1"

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
	transport        *transport
	objects          *storage.ObjectsService
}

// New validates cfg and returns a Service. It sends no request and looks up no credentials.
func New(cfg Config) (*Service, error) {
	s := &Service{bucket: cfg.Bucket, endpoint: cmp.Or(cfg.Endpoint, DefaultEndpoint), transport: &transport{client: httpstore.NewClient()}}
	if strings.HasPrefix(s.endpoint, "https:") {
		s.transport.tokens.Lookup = identity{cfg.CredentialsFile, cfg.WorkloadIdentity, s.transport.client}.lookup
	} else if cfg.CredentialsFile != "" || cfg.WorkloadIdentity {
		return nil, errors.New("credentials need an https endpoint")
	}
	// With a client of its own, the library neither searches for credentials nor asks the metadata server.
	client := &http.Client{Transport: s.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	api, err := storage.NewService(context.Background(), option.WithHTTPClient(client), option.WithEndpoint(s.endpoint+"/storage/v1/"))
	if err != nil {
		return nil, err
	}
	s.objects = api.Objects
	return s, nil
}

// Close implements httpstore.Service.
func (s *Service) Close() {
	s.transport.tokens.Stop()
	s.transport.client.Transport.CloseIdleConnections()
}

// transport adds the access token to the library's requests, and limits the responses that it reads into memory.
type transport struct {
	client *httpstore.Client
	tokens httpstore.Credentials[string]
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.tokens.Lookup != nil {
		token, err := t.tokens.Get(req.Context())
		if err != nil {
			if req.Body != nil {
				req.Body.Close()
			}
			return nil, err
		}
		req = req.Clone(req.Context())
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := t.client.Do(req)
	if err == nil && req.URL.Query().Get("alt") != "media" {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, maxJSONBytes), resp.Body}
	}
	return resp, err
}

// infoOf describes an object. Its size is -1 if the response was not an object resource.
func infoOf(o *storage.Object) objstore.Info {
	if o == nil || o.Generation == 0 {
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
	detail := fmt.Sprintf("HTTP %d: %.200q", e.Code, message)
	switch {
	case e.Code == http.StatusNotFound && key != "" && message == "No such object: "+s.bucket+"/"+key:
		return objstore.ErrNotExist
	case e.Code == http.StatusNotFound && key != "":
		return s.confirmMissing(ctx, key)
	case e.Code == http.StatusNotFound && e.Message != "":
		return fmt.Errorf("%w: %s at %s", objstore.ErrNoBucket, s.bucket, s.endpoint)
	case e.Code == http.StatusBadRequest && strings.Contains(strings.ToUpper(message), "CRC32C"):
		return fmt.Errorf("%w: %s", httpstore.ErrChecksum, detail)
	}
	return httpstore.StatusError(e.Code, detail)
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

// Put implements httpstore.Service. A chunk size of 0 makes the library stream the body in one request.
func (s *Service) Put(ctx context.Context, key string, body httpstore.Body, cond objstore.Condition) (objstore.Version, error) {
	encode := base64.StdEncoding.EncodeToString
	object := &storage.Object{Name: key, ContentType: "application/octet-stream", Md5Hash: encode(body.MD5), Crc32c: encode(body.CRC32C)}
	call := s.objects.Insert(s.bucket, object).Context(ctx).Media(body, googleapi.ChunkSize(0))
	if cond.Absent {
		call.IfGenerationMatch(0)
	} else if cond.Match != "" {
		generation, err := strconv.ParseInt(string(cond.Match), 10, 64)
		if err != nil || generation <= 0 {
			return "", objstore.ErrPrecondition
		}
		call.IfGenerationMatch(generation)
	}
	stored, err := call.Do()
	return infoOf(stored).Version, s.classify(ctx, "", err)
}

// Get implements httpstore.Service.
func (s *Service) Get(ctx context.Context, key string, off, n int64) (httpstore.Download, error) {
	call := s.objects.Get(s.bucket, key).Context(ctx)
	call.Header().Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	resp, err := call.Download()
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
	o, err := s.objects.Get(s.bucket, key).Context(ctx).Do()
	return infoOf(o), s.classify(ctx, key, err)
}

// Delete implements httpstore.Service.
func (s *Service) Delete(ctx context.Context, key string) error {
	return s.classify(ctx, key, s.objects.Delete(s.bucket, key).Context(ctx).Do())
}

// List implements httpstore.Service.
func (s *Service) List(ctx context.Context, prefix, token string) ([]objstore.Info, string, error) {
	return s.list(ctx, prefix, token, objstore.MaxPage)
}

func (s *Service) list(ctx context.Context, prefix, token string, limit int64) (page []objstore.Info, next string, err error) {
	call := s.objects.List(s.bucket).Context(ctx).Prefix(prefix).MaxResults(limit).Fields("kind,nextPageToken,items(name,generation,size,updated)")
	if token != "" {
		call.PageToken(token)
	}
	listing, err := call.Do()
	if err != nil {
		return nil, "", s.classify(ctx, "", err)
	}
	if listing == nil || listing.Kind != "storage#objects" {
		return nil, "", httpstore.ErrNotListing
	}
	for _, o := range listing.Items {
		page = append(page, infoOf(o))
	}
	return page, listing.NextPageToken, nil
}
