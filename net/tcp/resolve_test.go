package tcp

import (
	"context"
	"errors"
	stdnet "net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/net"
)

func TestDialsShareASlowLookUpAndUseThePreviousAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay := 5 * time.Second
		answer := []string{"192.0.2.1"}
		failure := error(nil)
		lookups := 0
		r := resolver{lookup: func(context.Context, string) ([]string, error) {
			lookups++
			answer, failure := answer, failure
			time.Sleep(delay)
			return answer, failure
		}}
		expect := func(what string, wantErr error, want ...string) {
			t.Helper()
			if got, err := r.resolve("node.test", time.Now().Add(2*time.Second)); !errors.Is(err, wantErr) || !slices.Equal(got, want) {
				t.Fatalf("%s: got %v, %v", what, got, err)
			}
		}
		expect("first dial", net.ErrDNS)
		expect("second dial", net.ErrTimeout)
		expect("third dial", nil, "192.0.2.1")
		if lookups != 1 {
			t.Errorf("three dials made %d look-ups", lookups)
		}
		answer = []string{"192.0.2.2"}
		expect("during the next slow look-up", nil, "192.0.2.1")
		time.Sleep(delay)
		synctest.Wait()
		delay, answer = 0, []string{"192.0.2.3"}
		expect("with a fast name server", nil, "192.0.2.3")
		answer, failure = nil, &stdnet.DNSError{Err: "server misbehaving", IsTemporary: true}
		expect("with a failing name server", nil, "192.0.2.3")
		failure = &stdnet.DNSError{Err: "no such host", IsNotFound: true}
		expect("after the name was removed", net.ErrDNS)
	})
}

// attemptConn is the connection of a simulated attempt.
type attemptConn struct {
	stdnet.Conn
	ip   string
	open *atomic.Int32
}

func (c attemptConn) Close() error {
	c.open.Add(-1)
	return nil
}

func TestADialFallsBackQuickly(t *testing.T) {
	const v6, v4, otherV4, timeout = "::1", "127.0.0.1", "127.0.0.2", 10 * time.Second
	type delays map[string]time.Duration
	for _, c := range []struct {
		name    string
		ips     []string
		accepts delays
		refuses string // the remaining addresses are silent
		want    string
		took    time.Duration
	}{
		{"IPv6 works", []string{v6, v4}, delays{v6: time.Millisecond, v4: 0}, "", v6, time.Millisecond},
		{"IPv6 is silent", []string{v6, v6, v6, v4}, delays{v4: 0}, "", v4, attemptDelay},
		{"IPv6 refuses", []string{v6, v4}, delays{v4: 0}, v6, v4, 0},
		{"IPv4 is silent", []string{v4, otherV4, v6}, delays{v6: 0}, "", v6, attemptDelay},
		{"one address of a family is silent", []string{v4, otherV4}, delays{otherV4: 0}, "", otherV4, attemptDelay},
		{"the only working address is slow", []string{v6, v4}, delays{v6: 9 * time.Second}, v4, v6, 9 * time.Second},
		{"the slower address connects too", []string{v6, v4}, delays{v6: time.Second, v4: 0}, "", v4, attemptDelay},
		{"no address works", []string{v6, v4}, nil, v4, "", timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			var open atomic.Int32
			began := time.Now()
			conn, err := connectFirst(alternateFamilies(c.ips), attemptDelay, func(ctx context.Context, ip string) (stdnet.Conn, error) {
				if ip == c.refuses {
					return nil, net.ErrRefused
				}
				if delay, ok := c.accepts[ip]; ok {
					time.Sleep(delay)
					open.Add(1)
					return attemptConn{ip: ip, open: &open}, nil
				}
				ctx, cancel := context.WithDeadline(ctx, began.Add(timeout))
				defer cancel()
				<-ctx.Done()
				return nil, net.ErrTimeout
			})
			got, _ := conn.(attemptConn)
			if took := time.Since(began); got.ip != c.want || took != c.took || (c.want == "" && !errors.Is(err, net.ErrTimeout)) {
				t.Errorf("%s: got %q, %v after %v, want %q after %v", c.name, got.ip, err, took, c.want, c.took)
			}
			if conn != nil {
				conn.Close()
			}
			time.Sleep(timeout)
			if n := open.Load(); n != 0 {
				t.Errorf("%s: %d connections are left open", c.name, n)
			}
		})
	}
}

func TestADialReachesTheAddressThatListens(t *testing.T) {
	l, err := stdnet.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := stdnet.SplitHostPort(l.Addr().String())
	r := resolver{lookup: func(context.Context, string) ([]string, error) { return []string{"::1", "127.0.0.1"}, nil }}
	c, err := r.dial(stdnet.JoinHostPort("node.test", port), time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}
