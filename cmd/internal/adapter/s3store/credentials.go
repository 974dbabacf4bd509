package s3store

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const (
	// lookupTimeout bounds one lookup of credentials, including a credential_process.
	lookupTimeout = 20 * time.Second
	// staticRefresh is how often credentials without an expiry time are read again, to pick up a rotated file.
	staticRefresh = time.Minute
	failedRefresh = 5 * time.Second
)

// credentialCache holds the current credentials. It renews them in the background, halfway to their expiry.
type credentialCache struct {
	source aws.CredentialsProvider

	mu        sync.Mutex
	value     aws.Credentials
	err       error // the error of the last lookup, or nil
	refreshAt time.Time
	lookup    chan struct{}      // closed when the running lookup ends; nil if none runs
	cancel    context.CancelFunc // ends the running lookup
}

func (c *credentialCache) usable() bool {
	return c.value.HasKeys() && !c.value.Expired()
}

func (c *credentialCache) get(ctx context.Context) (aws.Credentials, error) {
	c.mu.Lock()
	if c.lookup == nil && !time.Now().Before(c.refreshAt) {
		lookupCtx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		c.lookup, c.cancel = make(chan struct{}), cancel
		go c.refresh(lookupCtx)
	}
	if lookup := c.lookup; lookup != nil && !c.usable() {
		c.mu.Unlock()
		select {
		case <-lookup:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if !c.usable() && c.lookup != nil {
		return aws.Credentials{}, cmp.Or(c.err, errors.New("the source of AWS credentials, such as STS or a credential_process, has not responded yet"))
	} else if !c.usable() {
		return aws.Credentials{}, cmp.Or(c.err, errors.New("the AWS credentials are incomplete or have expired"))
	}
	return c.value, nil
}

func (c *credentialCache) refresh(ctx context.Context) {
	value, err := c.source.Retrieve(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	wait := failedRefresh
	if c.err = err; err == nil {
		c.value, wait = value, staticRefresh
		if value.CanExpire {
			wait = max(time.Until(value.Expires)/2, time.Second)
		}
	}
	c.refreshAt = time.Now().Add(wait)
	c.cancel()
	close(c.lookup)
	c.lookup = nil
}

// stop ends the running lookup, so that no credential_process outlives the store.
func (c *credentialCache) stop() {
	c.mu.Lock()
	lookup, cancel := c.lookup, c.cancel
	c.mu.Unlock()
	if lookup != nil {
		cancel()
		<-lookup
	}
}
