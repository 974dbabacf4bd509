// Package oauth verifies and requests the JSON Web Tokens of SASL/OAUTHBEARER (KIP-768).
package oauth

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"seedlog/cmd/internal/adapter/security/tlsconfig"
	"seedlog/node/config"
	"seedlog/node/sasl"
)

const (
	requestTimeout   = 5 * time.Second
	maxResponseBytes = 4 << 20
)

// endpoint is a URL of the identity provider, or a file that stands in for it.
type endpoint struct {
	setting  string
	url      *url.URL
	client   *http.Client // nil for a file
	warnings []string     // warnings about the HTTPS settings
}

// newEndpoint returns the endpoint whose URL is the value of the named setting. As in Kafka, the login
// module's ssl.* options configure HTTPS.
func newEndpoint(s config.Security, setting string, module sasl.LoginModule) (*endpoint, error) {
	if s[setting] == "" {
		return nil, fmt.Errorf("set %s: unsigned tokens are not supported", setting)
	}
	u, err := url.Parse(s[setting])
	if err != nil || (u.Scheme != "file" && u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("%s must be an https, http or file URL", setting)
	}
	e := &endpoint{setting: setting, url: u}
	if u.Scheme == "file" {
		return e, nil
	}
	ssl, err := tlsconfig.ClientSettings(module.Options)
	if err != nil {
		return nil, err
	}
	tls, err := tlsconfig.Load(ssl, nil)
	if err != nil {
		return nil, err
	}
	e.warnings = tls.Warnings()
	e.client = &http.Client{
		Timeout: requestTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
			TLSClientConfig: tls.ForServer(net.JoinHostPort(u.Hostname(), u.Port())),
		},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if next.URL.Scheme != u.Scheme || next.URL.Host != u.Host || len(via) > 5 {
				return errors.New("redirected too often or to another server")
			}
			return nil
		},
	}
	return e, nil
}

// fetch returns the endpoint's content. If form is not nil, fetch sends it in a POST request, authenticated
// with user and password.
func (e *endpoint) fetch(form url.Values, user, password string) ([]byte, error) {
	body, err := e.open(form, user, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.setting, err)
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxResponseBytes+1))
	if len(data) > maxResponseBytes {
		err = fmt.Errorf("more than %d MiB", maxResponseBytes>>20)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.setting, err)
	}
	return data, nil
}

func (e *endpoint) open(form url.Values, user, password string) (io.ReadCloser, error) {
	if e.client == nil {
		path := cmp.Or(e.url.Path, e.url.Opaque)
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would wait for a writer
			return nil, fmt.Errorf("%s is not a regular file", path)
		}
		return os.Open(path)
	}
	req, err := http.NewRequest(http.MethodGet, e.url.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	if form != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.SetBasicAuth(user, password)
	}
	resp, err := e.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		resp.Body.Close()
		return nil, fmt.Errorf("%s returned status %d", e.url.Redacted(), resp.StatusCode)
	}
	return resp.Body, nil
}
