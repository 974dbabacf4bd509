package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

const (
	clientsMax = 12
	// clientMaxAge limits how long a client's cached broker addresses are used.
	clientMaxAge = time.Minute
)

// pool lends each Kafka client to one query at a time. Queries cannot share a client, because a broker answers
// a connection's requests in order, so one slow request would delay all pages.
type pool struct {
	cluster  *cli.ClientFlags
	watchdog *watchdog
	lent     semaphore

	mu     sync.Mutex
	idle   []pooledClient
	closed bool
}

type pooledClient struct {
	*kgo.Client
	created time.Time
}

func newPool(cluster *cli.ClientFlags, dial dialFunc) (*pool, error) {
	w, err := newWatchdog(cluster, dial)
	if err != nil {
		return nil, err
	}
	return &pool{cluster: cluster, watchdog: w, lent: make(semaphore, clientsMax)}, nil
}

// with runs a query with a client that nothing else uses meanwhile.
func (p *pool) with(ctx context.Context, query func(*kgo.Client) error) error {
	if err := p.lent.acquire(ctx); err != nil {
		return err
	}
	defer p.lent.release()
	cl, err := p.take()
	if err != nil {
		return err
	}
	began := time.Now()
	err = query(cl.Client)
	// A slow or cancelled query may have abandoned a request, which would delay the client's next query.
	if ctx.Err() != nil || time.Since(began) >= forwardedWait {
		go cl.Close()
	} else {
		p.put(cl)
	}
	return err
}

func (p *pool) take() (pooledClient, error) {
	seeds := p.watchdog.watchAll()
	p.closeStale()
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		cl := p.idle[last]
		p.idle = slices.Delete(p.idle, last, last+1)
		return cl, nil
	}
	created := time.Now()
	time.AfterFunc(clientMaxAge, p.closeStale)
	cl, err := p.cluster.Client(kgo.SeedBrokers(seeds...), kgo.Dialer(p.watchdog.dial), kgo.MaxDecompressBatchBytes(batchMaxBytes),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RequestRetries(5), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	return pooledClient{cl, created}, err
}

func (p *pool) put(cl pooledClient) {
	p.mu.Lock()
	p.idle = append(p.idle, cl)
	p.mu.Unlock()
	p.closeStale()
}

// closeStale closes the idle clients that are too old, or were created before a broker failed. A client does
// not notice a broken connection until a request fails on it, even if the broker is back by then.
func (p *pool) closeStale() {
	failedAt := p.watchdog.lastFailure()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = slices.DeleteFunc(p.idle, func(cl pooledClient) bool {
		stale := p.closed || cl.created.Before(failedAt) || time.Since(cl.created) >= clientMaxAge
		if stale {
			go cl.Close()
		}
		return stale
	})
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.watchdog.stop()
	p.closeStale()
}
