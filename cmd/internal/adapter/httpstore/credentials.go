package httpstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"seedlog/disk/objstore"
)

const (
	// LookupTimeout bounds one lookup of credentials, including a credential_process.
	LookupTimeout = 20 * time.Second
	// staticRefresh is how often credentials without an expiry time are read again, to pick up a rotated file.
	staticRefresh = time.Minute
	failedRefresh = 5 * time.Second
)

// Credentials holds the current credentials. It renews them in the background, halfway to their expiry.
type Credentials[T any] struct {
	// Lookup fetches credentials. Their expiry time is zero if they have none.
	Lookup func(context.Context) (value T, expires time.Time, err error)

	mu        sync.Mutex
	value     *T // nil until a lookup succeeds
	expires   time.Time
	err       error // the error of the last lookup, or nil
	refreshAt time.Time
	lookup    chan struct{}      // closed when the running lookup ends; nil if none runs
	cancel    context.CancelFunc // ends the running lookup
}

func (c *Credentials[T]) usable() bool {
	return c.value != nil && (c.expires.IsZero() || time.Now().Before(c.expires))
}

// Get returns credentials that have not expired, or an error that wraps objstore.ErrDenied.
func (c *Credentials[T]) Get(ctx context.Context) (none T, err error) {
	c.mu.Lock()
	if c.lookup == nil && !time.Now().Before(c.refreshAt) {
		lookupCtx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
		c.lookup = make(chan struct{})
		c.cancel = cancel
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
	switch {
	case c.usable():
		return *c.value, nil
	case c.lookup != nil:
		err = errors.New("the source of credentials, such as a token service or a credential_process, has not responded yet")
	default:
		err = errors.New("the credentials have expired")
	}
	return none, fmt.Errorf("%w: %v", objstore.ErrDenied, cmp.Or(c.err, err))
}

func (c *Credentials[T]) refresh(ctx context.Context) {
	value, expires, err := c.Lookup(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	wait := failedRefresh
	c.err = err
	if err == nil {
		c.value = &value
		c.expires = expires
		wait = staticRefresh
		if !expires.IsZero() {
			wait = max(time.Until(expires)/2, time.Second)
		}
	}
	c.refreshAt = time.Now().Add(wait)
	c.cancel()
	close(c.lookup)
	c.lookup = nil
}

// Stop ends the running lookup, so that no credential_process outlives the store.
func (c *Credentials[T]) Stop() {
	c.mu.Lock()
	lookup := c.lookup
	cancel := c.cancel
	c.mu.Unlock()
	if lookup != nil {
		cancel()
		<-lookup
	}
}
