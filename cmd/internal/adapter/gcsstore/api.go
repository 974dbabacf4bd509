package gcsstore

// This file sends the requests of the JSON API. Google's generated client, google.golang.org/api/storage/v1, is not
// used, because it imports gRPC and OpenTelemetry. Package googleapi, on which that client is built, escapes the
// names and decodes the errors.

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"net/url"

	"google.golang.org/api/googleapi"

	"seedlog/cmd/internal/adapter/httpstore"
)

// maxJSONBytes limits a response other than a download. A full listing with the longest names has about 1 MiB.
const maxJSONBytes = 16 << 20

const (
	bucketPath = "/storage/v1/b/{bucket}/o"
	objectPath = bucketPath + "/{object}"
	uploadPath = "/upload" + bucketPath
)

// object has the fields of an object resource that a Service reads.
type object struct {
	Name       string `json:"name"`
	Generation int64  `json:"generation,string"`
	Size       uint64 `json:"size,string"`
	Updated    string `json:"updated"`
}

// listing is one page of a bucket's objects.
type listing struct {
	Kind          string   `json:"kind"`
	NextPageToken string   `json:"nextPageToken"`
	Items         []object `json:"items"`
}

// uploadMetadata describes a new object. The service refuses an upload that does not match the checksums.
type uploadMetadata struct {
	Name        string `json:"name"`
	ContentType string `json:"contentType"`
	MD5         []byte `json:"md5Hash,omitempty"`
	CRC32C      []byte `json:"crc32c,omitempty"`
}

// newRequest returns a request for one of the paths above. The key replaces {object}.
func (s *Service) newRequest(ctx context.Context, method, path, key string, query url.Values) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.endpoint+path, nil)
	if err != nil {
		return nil, err
	}
	googleapi.Expand(req.URL, map[string]string{"bucket": s.bucket, "object": key})
	req.URL.RawQuery = query.Encode()
	req.Header.Set("User-Agent", "seedlog")
	return req, nil
}

// attachUpload gives req the body of a multipart upload: the object's metadata, and then its bytes. The bytes are
// streamed.
func attachUpload(req *http.Request, key string, body httpstore.Body) error {
	const contentType = "application/octet-stream"
	var frame bytes.Buffer
	parts := multipart.NewWriter(&frame)
	metadata, err := parts.CreatePart(textproto.MIMEHeader{"Content-Type": {"application/json"}})
	if err != nil {
		return err
	}
	if err := json.NewEncoder(metadata).Encode(uploadMetadata{key, contentType, body.MD5, body.CRC32C}); err != nil {
		return err
	}
	if _, err := parts.CreatePart(textproto.MIMEHeader{"Content-Type": {contentType}}); err != nil {
		return err
	}
	headBytes := frame.Len()
	if err := parts.Close(); err != nil {
		return err
	}
	req.Header.Set("Content-Type", "multipart/related; boundary="+parts.Boundary())
	req.ContentLength = int64(frame.Len()) + body.Size
	head := bytes.NewReader(frame.Next(headBytes))
	req.Body = io.NopCloser(io.MultiReader(head, body, &frame))
	return nil
}

// send adds the access token to req and sends it. A status other than 2xx becomes a *googleapi.Error.
func (s *Service) send(req *http.Request) (*http.Response, error) {
	if s.tokens.Lookup != nil {
		token, err := s.tokens.Get(req.Context())
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	check := googleapi.CheckMediaResponse
	if req.URL.Query().Get("alt") != "media" {
		check = googleapi.CheckResponse
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxJSONBytes)
	}
	if err := check(resp); err != nil {
		resp.Body.Close()
		return nil, err
	}
	return resp, nil
}

// call sends req, and decodes the response into result unless that is nil.
func (s *Service) call(req *http.Request, result any) error {
	resp, err := s.send(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || result == nil || resp.StatusCode == http.StatusNoContent {
		return err
	}
	return json.Unmarshal(text, result)
}
