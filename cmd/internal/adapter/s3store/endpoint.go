package s3store

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"
)

// DefaultEndpoint returns the endpoint that the environment names, or "" for Amazon S3.
func DefaultEndpoint() string {
	if strings.EqualFold(os.Getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") {
		return ""
	}
	return strings.TrimSuffix(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")), "/")
}

// endpoint is where requests go.
type endpoint struct {
	url     string // empty if the SDK derives it from the region
	region  string
	virtual bool // the bucket's name is in the host name
}

var (
	endpointURL = regexp.MustCompile(`^https?://[^/@?#\s]+$`)
	// amazonHost matches the regional host names of Amazon S3, and captures the region.
	amazonHost = regexp.MustCompile(`(?:^|\.)s3[\w.-]*?[.-]([a-z]{2,4}(?:-[a-z]+)+?-\d+)\.(?:vpce\.)?amazonaws\.com(?:\.cn)?$`)
	// virtualHost matches the other hosts that prefer or require virtual-host addressing.
	virtualHost = regexp.MustCompile(`^(s3(-[\w.-]+)?\.amazonaws\.com|storage\.googleapis\.com|.+\.aliyuncs\.com)$`)
)

func resolveEndpoint(cfg Config) (e endpoint, err error) {
	if n := len(cfg.Bucket); n < 3 || n > 63 {
		return e, fmt.Errorf("bucket %q: a name cannot be shorter than 3 or longer than 63 characters", cfg.Bucket)
	}
	if strings.HasSuffix(cfg.Bucket, "--x-s3") || strings.HasSuffix(cfg.Bucket, "--xa-s3") { // the second is an access point
		return e, fmt.Errorf("%q is a directory bucket (S3 Express One Zone), which cannot list keys by any prefix: use a general purpose bucket", cfg.Bucket)
	}
	const global = "https://s3.amazonaws.com"
	e.url = cmp.Or(cfg.Endpoint, DefaultEndpoint(), global)
	if !endpointURL.MatchString(e.url) { // the error omits the URL, which may hold a password
		return e, errors.New("AWS_ENDPOINT_URL_S3 and AWS_ENDPOINT_URL must be http://host[:port] or https://host[:port], without a user, a bucket or a path")
	}
	u, err := url.Parse(e.url)
	if err != nil {
		return e, fmt.Errorf("endpoint: %w", errors.Unwrap(err))
	}
	host := strings.ToLower(u.Hostname())
	if m := amazonHost.FindStringSubmatch(host); m != nil {
		e.region = strings.TrimPrefix(m[1], "fips-")
	}
	e.virtual = cfg.AddressingStyle == "virtual" || (cfg.AddressingStyle != "path" && (e.region != "" || virtualHost.MatchString(host)))
	if e.virtual && net.ParseIP(host) != nil {
		return e, errors.New("virtual-host addressing needs an endpoint with a host name, not an IP address")
	}
	if e.url == global { // it does not serve the buckets of all regions
		e.url = ""
	}
	e.region = cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), e.region, "us-east-1")
	return e, nil
}
