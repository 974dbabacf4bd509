package main

// With franz-go's defaults, a stall would mostly show the client's own timers, and which broker it happened to ask for
// metadata. The clients of the workload "degraded" therefore soon give up on a silent broker, and retry often.

import (
	"context"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	requestOverhead  = 3 * time.Second // a Produce request has another 10 s
	dialTimeout      = 2500 * time.Millisecond
	reconnectBackoff = 5 * time.Second
	retryBackoff     = 250 * time.Millisecond
)

func impatient(opts ...kgo.Opt) []kgo.Opt {
	d := new(backoffDialer)
	return append(opts, kgo.Dialer(d.dial), kgo.WithHooks(d), kgo.RequestTimeoutOverhead(requestOverhead), kgo.AlwaysRetryEOF(),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff }), kgo.MetadataMinAge(retryBackoff), kgo.MetadataMaxAge(2*time.Second),
		kgo.DisableClientMetrics())
}

// backoffDialer fails at once for a broker whose last connection has timed out. Otherwise each request that is queued for that
// broker would wait for a timeout of its own, one after the other.
type backoffDialer struct {
	timedOut sync.Map // the time, by address
}

func (d *backoffDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if at, ok := d.timedOut.Load(address); ok && time.Since(at.(time.Time)) < reconnectBackoff {
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
	}
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
}

// OnBrokerConnect also sees a paused broker, whose kernel accepts the connection but which does not answer ApiVersions.
func (d *backoffDialer) OnBrokerConnect(broker kgo.BrokerMetadata, took time.Duration, _ net.Conn, err error) {
	if err != nil && took >= dialTimeout {
		d.timedOut.Store(net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), time.Now())
	}
}
