package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
)

func TestOnlyAClientsTimeoutExtendsTheWaitForItsChange(t *testing.T) {
	var began clock.Instant
	for _, c := range []struct {
		req  kmsg.Request
		want time.Duration
	}{
		{&kmsg.CreateTopicsRequest{TimeoutMillis: 30_000}, 15 * time.Second},
		{&kmsg.CreateTopicsRequest{TimeoutMillis: 2000}, 6 * time.Second},
		{&kmsg.DeleteTopicsRequest{TimeoutMillis: 1 << 30}, 5 * time.Minute},
		{&kmsg.DeleteACLsRequest{}, 6 * time.Second},
		{&kmsg.CreateDelegationTokenRequest{}, 6 * time.Second},
	} {
		if got := visibleDeadline(c.req, began, began.Add(6*time.Second)); got != began.Add(c.want) {
			t.Errorf("%+v: until %v, want %v", c.req, got, c.want)
		}
	}
}
