package tcp

import (
	"context"
	"errors"
	"fmt"
	stdnet "net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

const (
	// lookupMax bounds a look-up. A resolver takes 5 s for each name server that is down, which is longer than
	// most dials may take. So look-ups run on their own, and a later dial gets the result.
	lookupMax = 30 * time.Second
	// lookupGrace is how long a dial waits for a look-up if the host's previous addresses are known.
	lookupGrace = 250 * time.Millisecond
	// hostsMax bounds the remembered hosts.
	hostsMax = 4096
	// attemptDelay is how long a dial waits for one address before it also tries the next. It is Go's default.
	attemptDelay = 300 * time.Millisecond
)

// resolver looks a host up for every dial. It uses the previous result only while the name servers are slow or
// unreachable.
type resolver struct {
	lookup func(ctx context.Context, host string) ([]string, error) // nil is the system's resolver

	mu    sync.Mutex
	hosts map[string]*hostState
}

// hostState is guarded by resolver.mu.
type hostState struct {
	addrs []string      // the last result, or nil
	err   error         // the error of the last look-up
	began time.Time     // when the running look-up began
	done  chan struct{} // closed when the running look-up ends; nil if none runs
}

// LookupHost implements net.Resolver.
func (n *Network) LookupHost(t *task.T, host string, until clock.Instant) ([]string, error) {
	return n.resolver.resolve(host, deadline(t, until))
}

// resolve returns at least one address of a host, or an error. A zero deadline means none.
func (r *resolver) resolve(host string, deadline time.Time) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return []string{host}, nil
	}
	if r == nil {
		r = new(resolver)
	}
	h, done, wait := r.begin(host)
	if !deadline.IsZero() {
		wait = min(wait, time.Until(deadline))
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(h.addrs) > 0:
		return h.addrs, nil
	case h.done == done:
		return nil, fmt.Errorf("%w: no answer for %s yet: %w", net.ErrDNS, host, net.ErrTimeout)
	}
	return nil, fmt.Errorf("%w: %w", net.ErrDNS, h.err)
}

// begin starts a look-up unless one is running, and returns how long to wait for it.
func (r *resolver) begin(host string) (h *hostState, done chan struct{}, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h = r.hosts[host]
	if h == nil {
		if r.hosts == nil || len(r.hosts) >= hostsMax {
			r.hosts = map[string]*hostState{}
		}
		h = &hostState{}
		r.hosts[host] = h
	}
	if h.done == nil {
		h.began = time.Now()
		h.done = make(chan struct{})
		go r.run(host, h)
	}
	if h.addrs != nil {
		return h, h.done, lookupGrace - time.Since(h.began)
	}
	return h, h.done, lookupMax
}

func (r *resolver) run(host string, h *hostState) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupMax)
	defer cancel()
	lookup := r.lookup
	if lookup == nil {
		lookup = stdnet.DefaultResolver.LookupHost
	}
	addrs, err := lookup(ctx, host)
	r.mu.Lock()
	defer r.mu.Unlock()
	if failure, ok := errors.AsType[*stdnet.DNSError](err); err == nil || (ok && failure.IsNotFound) {
		h.addrs = addrs
	}
	close(h.done)
	h.err = err
	h.done = nil
}

// dial connects to the first address of addr's host that accepts. A zero deadline means none.
func (r *resolver) dial(addr string, deadline time.Time) (stdnet.Conn, error) {
	host, port, err := stdnet.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ips, err := r.resolve(host, deadline)
	if err != nil {
		return nil, err
	}
	delay := attemptDelay
	if !deadline.IsZero() {
		delay = min(delay, time.Until(deadline)/time.Duration(len(ips))) // every address gets its turn
	}
	d := stdnet.Dialer{Deadline: deadline}
	return connectFirst(alternateFamilies(ips), delay, func(ctx context.Context, ip string) (stdnet.Conn, error) {
		return d.DialContext(ctx, "tcp", stdnet.JoinHostPort(ip, port))
	})
}

// alternateFamilies orders the addresses so that IPv6 and IPv4 take turns. The first address stays first.
func alternateFamilies(ips []string) (ordered []string) {
	var preferred, other []string
	for _, ip := range ips {
		if strings.Contains(ip, ":") == strings.Contains(ips[0], ":") {
			preferred = append(preferred, ip)
		} else {
			other = append(other, ip)
		}
	}
	for i := range max(len(preferred), len(other)) {
		if i < len(preferred) {
			ordered = append(ordered, preferred[i])
		}
		if i < len(other) {
			ordered = append(ordered, other[i])
		}
	}
	return ordered
}

// connectFirst returns the first connection that succeeds, as in Happy Eyeballs (RFC 8305). It tries the next
// address when an attempt fails or after the delay, and lets the earlier attempts go on. If all attempts fail, it
// returns the error of the first address. ips must not be empty.
func connectFirst(ips []string, delay time.Duration, connect func(ctx context.Context, ip string) (stdnet.Conn, error)) (stdnet.Conn, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	results := make(chan stdnet.Conn)
	errs := make([]error, len(ips))
	attempt := func(i int) {
		var c stdnet.Conn
		c, errs[i] = connect(ctx, ips[i])
		select {
		case results <- c: // nil after a failure
		case <-ctx.Done():
			if c != nil {
				c.Close()
			}
		}
	}
	for started, failed := 0, 0; failed < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go attempt(started)
			started++
			next = time.After(delay)
		}
		select {
		case <-next:
		case c := <-results:
			if c != nil {
				return c, nil
			}
			failed++
		}
	}
	return nil, errs[0]
}
