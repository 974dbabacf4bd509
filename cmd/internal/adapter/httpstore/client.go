package httpstore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"time"
)

// idleConnections is how many idle HTTP connections are kept for reuse. It exceeds the number of uploads and
// downloads that a broker runs at once.
const idleConnections = 128

// Client sends the HTTP requests of a Service. It follows no redirects, and its errors do not quote the URL, which
// may hold a signature. It has no timeout, because each call has its own deadline.
type Client struct{ Transport *http.Transport }

// NewClient returns a Client with its own connections.
func NewClient() *Client {
	config := &tls.Config{}
	if os.Getenv("SSL_CERT_FILE") != "" {
		config.RootCAs = SystemRoots()
	}
	return &Client{&http.Transport{
		Proxy: Proxy, DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext, DisableCompression: true,
		TLSClientConfig: config, TLSHandshakeTimeout: 10 * time.Second, MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: time.Minute,
	}}
}

// SystemRoots returns a new pool with the system's certificates and those in $SSL_CERT_FILE, which Go ignores on
// macOS.
func SystemRoots() *x509.CertPool {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if pem, err := os.ReadFile(os.Getenv("SSL_CERT_FILE")); err == nil {
		pool.AppendCertsFromPEM(pem)
	}
	return pool
}

// Proxy returns the environment's proxy, except for the endpoints that serve container and instance credentials.
// Their addresses are local to this host, so a proxy cannot reach them.
func Proxy(r *http.Request) (*url.URL, error) {
	if ip, _ := netip.ParseAddr(r.URL.Hostname()); ip.IsLinkLocalUnicast() || netip.MustParsePrefix("fd00:ec2::/32").Contains(ip) {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// progressKey is the context key of a func(bytes int) to call whenever a part of a body is sent or received.
type progressKey struct{}

// Do sends a request.
func (c *Client) Do(req *http.Request) (*http.Response, error) {
	progress, ok := req.Context().Value(progressKey{}).(func(int))
	if !ok {
		return c.Transport.RoundTrip(req)
	}
	if req.Body != nil && req.Body != http.NoBody {
		req = req.WithContext(req.Context())
		req.Body = watchedBody{req.Body, progress}
		req.GetBody = nil
	}
	resp, err := c.Transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusPartialContent && resp.Header.Get("Content-Range") == "" {
		resp.Body.Close()
		return nil, errors.New("a partial response has no Content-Range")
	}
	resp.Body = watchedBody{resp.Body, progress}
	return resp, nil
}

// watchedBody calls progress after each read.
type watchedBody struct {
	io.ReadCloser
	progress func(bytes int)
}

func (w watchedBody) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	w.progress(n)
	return n, err
}
