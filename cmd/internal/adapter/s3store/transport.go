package s3store

import (
	"context"
	"fmt"
	"net/http"
	"os"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"

	"seedlog/cmd/internal/adapter/httpstore"
)

// newClient returns the HTTP client for requests to the bucket.
func newClient(secure bool, id identity) (*httpstore.Client, error) {
	client := httpstore.NewClient()
	if path := caBundle(id); secure && path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %w", err)
		}
		roots := httpstore.SystemRoots()
		client.Transport.TLSClientConfig.RootCAs = roots
		if !roots.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %s has no PEM certificate", path)
		}
	}
	return client, nil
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

// credentialClient returns the HTTP client for STS and the other services that issue credentials.
func credentialClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTimeout(httpstore.LookupTimeout).WithTransportOptions(func(t *http.Transport) {
		t.DisableKeepAlives = true
		t.TLSClientConfig.RootCAs = httpstore.SystemRoots() // the SDK adds the CA bundle to this pool
		t.Proxy = httpstore.Proxy
	})
}
