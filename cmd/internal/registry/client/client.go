// Package client calls the REST API of a schema registry, which need not be Seedlog's.
package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode"

	"seedlog/cmd/internal/registry/catalog"
)

const (
	// requestTimeout exceeds the time for which a registry tries to write.
	requestTimeout = 30 * time.Second
	// responseMaxBytes leaves room for the list of a million subjects.
	responseMaxBytes = 64 << 20
)

// Server is one address of a registry. Its URL has no credentials, so errors may show it.
type Server struct {
	URL           string
	Authorization string // the value of that header, or ""
	HTTP          *http.Client
}

// Request returns the status of a response, and at most maxBytes+1 bytes of its body.
func (s Server) Request(ctx context.Context, method, path string, body []byte, maxBytes int64) (status int, response []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, s.URL+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if body != nil {
		req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	}
	if s.Authorization != "" {
		req.Header.Set("Authorization", s.Authorization)
	}
	resp, err := s.HTTP.Do(req)
	if err != nil {
		return 0, nil, errors.Unwrap(err) // without the method and the URL
	}
	defer resp.Body.Close()
	response, err = io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	return resp.StatusCode, response, err
}

// Client tries its servers in turn until one works. It is safe for concurrent use.
type Client []Server

// Local returns a client of a registry in this process.
func Local(url string) Client {
	return Client{{URL: url, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}}
}

// call sends `body` as JSON unless it is nil, and decodes the response. A refusal is a *catalog.Error.
func (c Client) call(ctx context.Context, method, path string, body, into any) (err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	for _, s := range c {
		var failed bool
		failed, err = s.call(ctx, method, path, text, into)
		if !failed {
			break
		}
	}
	return err
}

// call sets `failed` if another server might do better.
func (s Server) call(ctx context.Context, method, path string, body []byte, into any) (failed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	status, response, err := s.Request(ctx, method, path, body, responseMaxBytes)
	refusal := new(catalog.Error)
	switch {
	case err != nil:
		return true, fmt.Errorf("the registry at %s cannot be reached: %w", s.URL, err)
	case status == http.StatusOK && json.Unmarshal(response, into) == nil:
		return false, nil
	case status == http.StatusUnauthorized:
		return false, fmt.Errorf("the registry at %s needs a valid login: set basic.auth.user.info in the file of --command-config", s.URL)
	case status == http.StatusOK || json.Unmarshal(response, refusal) != nil || refusal.Code == 0:
		// The body is not quoted, because a proxy might repeat the credentials in it.
		return true, fmt.Errorf("the response from %s has the status %d, and is not that of a schema registry", s.URL, status)
	}
	refusal.Message = strings.Join(strings.FieldsFunc(refusal.Message, unicode.IsControl), " ")
	return status >= http.StatusInternalServerError, refusal
}

// IsNotFound reports whether the registry lacks the subject, version, schema or config of a request.
func IsNotFound(err error) bool {
	refusal, ok := errors.AsType[*catalog.Error](err)
	return ok && refusal.Code/100 == http.StatusNotFound
}
