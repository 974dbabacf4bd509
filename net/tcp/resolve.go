package tcp

import (
	"context"
	stdnet "net"

	"seedlog/clock"
	"seedlog/clock/task"
)

// LookupHost implements net.Resolver.
func (n *Network) LookupHost(t *task.T, host string, until clock.Instant) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), until.Sub(t.Now()))
	defer cancel()
	return stdnet.DefaultResolver.LookupHost(ctx, host)
}
