package oauth

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// refreshPause is the least time between two requests for keys, so that tokens with unknown key
// ids cannot flood the identity provider.
const refreshPause = 10 * time.Second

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
	keys    []jose.JSONWebKey
	fetched time.Time
}

// matching returns the keys with an id, or all keys if it is empty.
func (s *keySet) matching(id string) []jose.JSONWebKey {
	var keys []jose.JSONWebKey
	for _, k := range s.keys {
		if id == "" || k.KeyID == id {
			keys = append(keys, k)
		}
	}
	return keys
}

// lookup refreshes the keys if they are old or lack the id. A caller whose key is cached does not
// wait for another caller's refresh.
func (c *keyCache) lookup(id string, now time.Time) []jose.JSONWebKey {
	set := c.current.Load()
	if keys := set.matching(id); len(keys) == 0 {
		c.refreshing.Lock()
	} else if now.Sub(set.fetched) < c.maxAge || !c.refreshing.TryLock() {
		return keys
	}
	defer c.refreshing.Unlock()
	if now.Sub(c.attempted) >= refreshPause {
		c.attempted = now
		if err := c.refresh(now); err != nil {
			c.log.Warn("cannot refresh the OAuth signing keys; keeping the previous ones", "error", err)
		}
	}
	return c.current.Load().matching(id)
}

func (c *keyCache) refresh(now time.Time) error {
	data, err := c.endpoint.fetch(nil, "", "")
	if err != nil {
		return err
	}
	var document struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(data, &document); err != nil {
		return fmt.Errorf("%s is not a JSON Web Key Set: %w", c.endpoint.setting, err)
	}
	set := &keySet{fetched: now}
	for _, raw := range document.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use == "enc" {
			continue // RFC 7517, section 5: ignore keys that are not understood
		}
		if public := key.Public(); public.Valid() {
			set.keys = append(set.keys, public)
		}
	}
	if len(set.keys) == 0 {
		return fmt.Errorf("%s has no RSA, ECDSA or Ed25519 signing key", c.endpoint.setting)
	}
	c.current.Store(set)
	return nil
}
