package s3store

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/minio/minio-go/v7"
)

// idleConnections is how many idle HTTP connections are kept for reuse. It exceeds the number of uploads and
// downloads that a broker runs at once.
const idleConnections = 128

// newTransport returns the transport for requests to the bucket.
func newTransport(secure bool, id identity) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = idleConnections
	transport.ResponseHeaderTimeout = 0 // each call has its own deadline
	if path := caBundle(id); secure && path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %w", err)
		}
		tls := transport.TLSClientConfig
		if tls.RootCAs == nil {
			tls.RootCAs = systemRoots()
		}
		if !tls.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %s has no PEM certificate", path)
		}
	}
	return transport, nil
}

// caBundle returns the path of a file with additional trusted certificates, or "". It ignores errors in the AWS
// configuration, because the lookup of credentials reports those.
func caBundle(id identity) string {
	env, _ := config.NewEnvConfig()
	if env.CustomCABundle != "" {
		return env.CustomCABundle
	}
	profile, _ := id.files(env).load(context.Background())
	return profile.CustomCABundle
}

func systemRoots() *x509.CertPool {
	if pool, err := x509.SystemCertPool(); err == nil {
		return pool
	}
	return x509.NewCertPool()
}

// credentialClient returns the HTTP client for STS and the other services that issue credentials.
func credentialClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTimeout(lookupTimeout).WithTransportOptions(func(t *http.Transport) {
		t.DisableKeepAlives = true
		t.TLSClientConfig.RootCAs = systemRoots() // the SDK adds the CA bundle to this pool
		t.Proxy = func(r *http.Request) (*url.URL, error) {
			// Bypass the proxy for the endpoints that serve container and instance credentials. Their addresses are local
			// to this host, so a proxy cannot reach them.
			if ip, _ := netip.ParseAddr(r.URL.Hostname()); ip.IsLinkLocalUnicast() || netip.MustParsePrefix("fd00:ec2::/32").Contains(ip) {
				return nil, nil
			}
			return http.ProxyFromEnvironment(r)
		}
	})
}
