package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	lookupTimeout = 10 * time.Second
	// Credentials without an expiry time are read again after this time, to pick up a rotated file.
	staticRefresh = time.Minute
	failedRefresh = 5 * time.Second
)

var errNoCredentials = errors.New("no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, provide a credentials " +
	"file or a web identity, or set remote.storage.s3.instance.metadata.enable")

// credentialCache holds the current credentials. It renews them in the background, halfway to their expiry.
type credentialCache struct {
	region           string
	instanceMetadata bool

	mu        sync.Mutex
	value     credentials.Value
	err       error // of the last lookup
	refreshAt time.Time
	lookup    chan struct{} // closed when the running lookup ends; nil if none runs
}

func (c *credentialCache) usable() bool {
	return c.value.AccessKeyID != "" && (c.value.Expiration.IsZero() || time.Now().Before(c.value.Expiration))
}

func (c *credentialCache) get(ctx context.Context) (credentials.Value, error) {
	c.mu.Lock()
	if c.lookup == nil && !time.Now().Before(c.refreshAt) {
		c.lookup = make(chan struct{})
		go c.refresh()
	}
	if lookup := c.lookup; lookup != nil && !c.usable() {
		c.mu.Unlock()
		select {
		case <-lookup:
		case <-ctx.Done():
			return credentials.Value{}, ctx.Err()
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if !c.usable() {
		return credentials.Value{}, cmp.Or(c.err, errors.New("the AWS credentials have expired"))
	}
	return c.value, nil
}

func (c *credentialCache) refresh() {
	value, err := c.find()
	c.mu.Lock()
	defer c.mu.Unlock()
	wait := failedRefresh
	if c.err = err; err == nil {
		c.value, wait = value, staticRefresh
		if !value.Expiration.IsZero() {
			wait = max(time.Until(value.Expiration)/2, time.Second)
		}
	}
	c.refreshAt = time.Now().Add(wait)
	close(c.lookup)
	c.lookup = nil
}

// find returns the credentials of the first source that is configured. If that source fails, it does not
// fall back to another identity.
func (c *credentialCache) find() (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	transport := http.DefaultTransport.(*http.Transport).Clone()
	defer transport.CloseIdleConnections()
	cc := &credentials.CredContext{Client: &http.Client{Transport: transport, Timeout: lookupTimeout}, Context: ctx}
	from := func(source string, p credentials.Provider) (credentials.Value, error) {
		value, err := p.RetrieveWithCredContext(cc)
		if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
			err = errIncomplete
		}
		if err != nil {
			return credentials.Value{}, fmt.Errorf("AWS credentials from %s: %w", source, err)
		}
		return value, nil
	}

	if isSet("AWS_ACCESS_KEY_ID") || isSet("AWS_SECRET_ACCESS_KEY") {
		return from("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", new(credentials.EnvAWS))
	}
	if isSet("AWS_WEB_IDENTITY_TOKEN_FILE") {
		return from("the web identity", &credentials.IAM{Region: c.region, Endpoint: os.Getenv("AWS_ENDPOINT_URL_STS")})
	}
	value, err := from("the shared files", new(credentials.FileAWSCredentials))
	if err != nil && strings.Contains(err.Error(), "delimiter not found") { // the parser quotes the line, which may hold a secret
		return value, errors.New("AWS credentials from the shared files: a line is not of the form name=value")
	}
	if err == nil || isSet("AWS_PROFILE") || !noDefaultProfile(err) {
		return value, err
	}
	transport.Proxy = nil // the remaining sources have loopback or link-local addresses
	if isSet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") || isSet("AWS_CONTAINER_CREDENTIALS_FULL_URI") {
		return from("the container", new(credentials.IAM))
	}
	if c.instanceMetadata && !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return from("instance metadata", &credentials.IAM{Endpoint: os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")})
	}
	return credentials.Value{}, errNoCredentials
}

var errIncomplete = errors.New("the key ID or the secret key is missing")

// noDefaultProfile reports whether the shared files are absent or hold no default credentials.
func noDefaultProfile(err error) bool {
	_, noHome := os.UserHomeDir()
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errIncomplete) ||
		noHome != nil && strings.Contains(err.Error(), noHome.Error()) ||
		strings.Contains(err.Error(), `section "default" does not exist`) // the INI parser exports no error to match with errors.Is
}

func isSet(variable string) bool { return os.Getenv(variable) != "" }
