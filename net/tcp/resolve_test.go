package tcp

import (
	"context"
	"errors"
	stdnet "net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/net"
)

func TestDialsShareASlowLookUpAndUseThePreviousAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay, answer, failure, lookups := 5*time.Second, []string{"192.0.2.1"}, error(nil), 0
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
