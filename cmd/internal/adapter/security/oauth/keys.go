package oauth

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The minimum time between two requests for keys is sasl.oauthbearer.jwks.endpoint.refresh.ms, clamped to
// these bounds. It keeps tokens with unknown key ids from causing a flood of requests to the identity
// provider.
const (
	minRefreshPause = 100 * time.Millisecond
	maxRefreshPause = 10 * time.Second
)

// keyCache holds the identity provider's signing keys. It keeps them while the provider is down.
type keyCache struct {
	endpoint *endpoint
	maxAge   time.Duration
	log      *slog.Logger
	current  atomic.Pointer[keySet]

	refreshing sync.Mutex
	attempted  time.Time
}

type keySet struct {
	document []byte
	keys     []verificationKey
	skipped  []skippedKey
	fetched  time.Time
}

// matching returns the keys with the given id, or all keys if id is "".
func (s *keySet) matching(id string) []verificationKey {
	return slices.DeleteFunc(slices.Clone(s.keys), func(k verificationKey) bool { return id != "" && k.id != id })
}

// lookup returns the keys with the given id. It refreshes the cache if that is old or lacks the id. A caller
// whose key is cached does not wait for another caller's refresh.
func (c *keyCache) lookup(id string, now time.Time) ([]verificationKey, error) {
	if c.endpoint.client == nil {
		return c.lookupInFile(id, now)
	}
	set := c.current.Load()
	if keys := set.matching(id); len(keys) == 0 {
		c.refreshing.Lock()
	} else if now.Sub(set.fetched) < c.maxAge || !c.refreshing.TryLock() {
		return keys, nil
	}
	defer c.refreshing.Unlock()
	if now.Sub(c.attempted) >= min(max(c.maxAge, minRefreshPause), maxRefreshPause) {
		c.attempted = now
		if err := c.refresh(now); err != nil {
			c.log.Warn("cannot refresh the OAuth signing keys; keeping the previous ones", "error", err)
		}
	}
	return c.current.Load().matching(id), nil
}

// lookupInFile is [keyCache.lookup] for a key set in a file, which it rereads on every call. As in Kafka, a
// change applies at once, and all tokens are rejected while the file is missing or damaged.
func (c *keyCache) lookupInFile(id string, now time.Time) ([]verificationKey, error) {
	c.refreshing.Lock()
	defer c.refreshing.Unlock()
	if err := c.refresh(now); err != nil {
		return nil, err
	}
	return c.current.Load().matching(id), nil
}

// refresh replaces the keys with those that the endpoint publishes, even if that leaves none.
func (c *keyCache) refresh(now time.Time) error {
	data, err := c.endpoint.fetch(nil, "", "")
	if err != nil {
		return err
	}
	if old := c.current.Load(); old != nil && bytes.Equal(data, old.document) {
		c.current.Store(&keySet{old.document, old.keys, old.skipped, now})
		return nil
	}
	keys, skipped, err := parseKeySet(data)
	if err != nil {
		return fmt.Errorf("%s is not a JSON Web Key Set: %w", c.endpoint.setting, err)
	}
	for _, k := range skipped {
		c.log.Warn("skipping an OAuth signing key", "kid", fmt.Sprintf("%.200s", k.id), "index", k.index, "reason", k.reason)
	}
	if len(keys) == 0 {
		c.log.Warn("there is no OAuth signing key; all tokens are refused", "setting", c.endpoint.setting)
	}
	c.current.Store(&keySet{data, keys, skipped, now})
	return nil
}
