package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	cacheMaxEntries = 1000 // of schemas, and as many of failures
	cacheMaxBytes   = 16 << 20
	// retryAfter is how long a failure is remembered.
	retryAfter = 30 * time.Second
)

type compiled struct {
	Schema
	codec       codec
	sourceBytes int
}

type failure struct {
	err   error
	until time.Time
}

// waste adds up the time of failed look-ups. Data in another format, such as a key that is a 64-bit number, can
// seem to name a new schema in each record.
type waste struct {
	spent time.Duration
	failure
}

// cache holds schemas, which never change, and recent failures. It loads one schema at a time, in a goroutine
// that outlives a caller who stops waiting.
type cache struct {
	fetch func(id uint32) (schemaType string, sources []source, err error)

	mu       sync.Mutex
	schemas  map[uint32]*compiled
	bytes    int // of the sources of all schemas
	failures map[uint32]failure
	outage   failure
	wasted   [2]waste      // by Part, so that odd keys do not keep values from being decoded
	loading  chan struct{} // closed when the current load ends; nil if there is none
}

func newCache(fetch func(uint32) (string, []source, error)) *cache {
	return &cache{fetch: fetch, schemas: map[uint32]*compiled{}, failures: map[uint32]failure{}}
}

func (c *cache) get(ctx context.Context, part Part, id uint32) (*compiled, error) {
	for {
		s, loading, err := c.findOrLoad(part, id)
		if loading == nil {
			return s, err
		}
		select {
		case <-loading:
		case <-ctx.Done():
			return nil, errors.New("the registry has not responded yet")
		}
	}
}

// findOrLoad returns a schema, a load to wait for, or an error.
func (c *cache) findOrLoad(part Part, id uint32) (*compiled, <-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.schemas[id]; s != nil {
		return s, nil, nil
	}
	now := time.Now()
	for _, f := range []failure{c.failures[id], c.outage, c.wasted[part].failure} {
		if f.err != nil && now.Before(f.until) {
			return nil, nil, f.err
		}
	}
	if c.loading == nil {
		c.loading = make(chan struct{})
		go c.load(part, id)
	}
	return nil, c.loading, nil
}

func (c *cache) load(part Part, id uint32) {
	began := time.Now()
	s, err := c.compile(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if outage, down := errors.AsType[unavailableError](err); down {
		c.outage = failure{printable(outage), time.Now().Add(retryAfter)}
	} else if err != nil {
		c.remember(id, printable(fmt.Errorf("schema %d: %w", id, err)))
		c.wasted[part].add(part, time.Since(began))
	} else {
		c.store(s)
	}
	close(c.loading)
	c.loading = nil
}

func (c *cache) compile(id uint32) (*compiled, error) {
	schemaType, sources, err := c.fetch(id)
	if err != nil {
		return nil, err
	}
	s := &compiled{Schema: Schema{id, schemaType}}
	for _, source := range sources {
		s.sourceBytes += len(source.text)
	}
	s.codec, err = newCodec(schemaType, sources)
	return s, err
}

// store evicts random schemas to make room.
func (c *cache) store(s *compiled) {
	for id, old := range c.schemas {
		if len(c.schemas) < cacheMaxEntries && c.bytes+s.sourceBytes <= cacheMaxBytes {
			break
		}
		delete(c.schemas, id)
		c.bytes -= old.sourceBytes
	}
	c.schemas[s.ID] = s
	c.bytes += s.sourceBytes
}

func (c *cache) remember(id uint32, err error) {
	if len(c.failures) >= cacheMaxEntries {
		clear(c.failures)
	}
	c.failures[id] = failure{err, time.Now().Add(retryAfter)}
}

// add pauses the look-ups when failures that closely follow each other have taken as long as one timeout.
func (w *waste) add(part Part, took time.Duration) {
	now := time.Now()
	if now.After(w.until) {
		*w = waste{failure: failure{until: now.Add(retryAfter)}}
	}
	if w.spent += took; w.spent >= requestTimeout {
		w.failure = failure{fmt.Errorf("its schema was not looked up, because too many %ss have named unusable schemas", part), now.Add(retryAfter)}
	}
}
