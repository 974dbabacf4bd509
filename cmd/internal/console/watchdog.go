package console

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/cli"
)

const (
	probeEvery = 500 * time.Millisecond
	// silentAfter is how long a probe may stay unanswered before the broker counts as silent.
	silentAfter = 2 * time.Second
)

var errSilent = errors.New("the broker does not respond")

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// watchdog makes requests to a frozen broker fail at once, so that pages do not wait for timeouts. It probes
// each broker over a separate connection. While a broker is silent, the watchdog closes the console's other
// connections to that broker and refuses new ones.
type watchdog struct {
	cluster *cli.ClientFlags
	connect dialFunc
	seeds   []string
	ctx     context.Context
	stop    context.CancelFunc

	mu         sync.Mutex
	watched    map[string]*watchedBroker // by address
	advertised []string                  // the brokers' addresses in the latest response to a probe
	failedAt   time.Time
}

type watchedBroker struct {
	usedAt time.Time
	// responsive is cancelled when the broker falls silent, and replaced when the silence ends.
	responsive context.Context
	silence    context.CancelFunc
}

// newWatchdog returns a watchdog that connects with `dial`. If that is nil, it uses the configured dialer.
func newWatchdog(cluster *cli.ClientFlags, dial dialFunc) (*watchdog, error) {
	cl, err := cluster.Client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if dial == nil {
		dial = cl.OptValue(kgo.Dialer).(dialFunc)
	}
	w := &watchdog{cluster: cluster, connect: dial, seeds: cl.OptValue(kgo.SeedBrokers).([]string), watched: map[string]*watchedBroker{}}
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w, nil
}

// watchAll watches the bootstrap servers and the other known brokers, and returns their addresses. With these
// as its seeds, a new client reaches the cluster even after all bootstrap servers have failed.
func (w *watchdog) watchAll() (addresses []string) {
	w.mu.Lock()
	known := slices.Concat(w.seeds, w.advertised)
	w.mu.Unlock()
	for _, address := range known {
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
			w.watch(address)
		}
	}
	return addresses
}

// watch starts or prolongs the probing of a broker. The returned context ends when the broker is silent.
func (w *watchdog) watch(address string) context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.watched[address]
	if b == nil {
		b = &watchedBroker{}
		b.responsive, b.silence = context.WithCancel(context.Background())
		w.watched[address] = b
		go w.probeWhileUsed(address, b)
	}
	b.usedAt = time.Now()
	return b.responsive
}

func (w *watchdog) probeWhileUsed(address string, b *watchedBroker) {
	cl, err := w.cluster.Client(kgo.SeedBrokers(address), kgo.Dialer(w.connect))
	if err != nil {
		return // the address is invalid, which the page's own client reports
	}
	defer cl.Close()
	for wasUp := true; ; {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		alarm := time.AfterFunc(silentAfter, b.silence)
		resp, err := req.RequestWith(w.ctx, cl.SeedBrokers()[0])
		prompt := alarm.Stop()

		w.mu.Lock()
		if err != nil && wasUp {
			w.failedAt = time.Now()
		}
		// A prompt error also ends the silence, so that pages show the real cause, such as a wrong password.
		wasUp = err == nil
		if (wasUp || prompt) && b.responsive.Err() != nil {
			b.responsive, b.silence = context.WithCancel(context.Background())
			w.failedAt = time.Now()
		}
		if wasUp && len(resp.Brokers) > 0 {
			w.advertised = advertisedAddresses(resp)
		}
		unused := time.Since(b.usedAt) > 2*clientMaxAge
		if unused {
			delete(w.watched, address)
		}
		w.mu.Unlock()

		pause := probeEvery
		if !wasUp && prompt {
			pause = silentAfter
		}
		if unused || !backoff.Sleep(w.ctx, pause) {
			return
		}
	}
}

func advertisedAddresses(resp *kmsg.MetadataResponse) (addresses []string) {
	for _, b := range resp.Brokers {
		addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return addresses
}

// lastFailure returns the latest time at which connections to a broker are known to have been broken.
func (w *watchdog) lastFailure() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failedAt
}

// dial opens a connection that is closed when the broker falls silent.
func (w *watchdog) dial(ctx context.Context, network, address string) (net.Conn, error) {
	responsive := w.watch(address)
	if responsive.Err() == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(responsive, cancel)()
		conn, err := w.connect(ctx, network, address)
		if err == nil {
			return watchedConn{conn, context.AfterFunc(responsive, func() { _ = conn.Close() })}, nil
		} else if responsive.Err() == nil {
			return nil, err
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: errSilent} // after a dial error, the client tries another broker
}

type watchedConn struct {
	net.Conn
	unwatch func() bool
}

func (c watchedConn) Close() error {
	c.unwatch()
	return c.Conn.Close()
}
