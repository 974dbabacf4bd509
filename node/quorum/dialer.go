package quorum

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/peer"
)

var errNoAddress = errors.New("address of the other node is not known")

// dialer creates the clients through which this node reaches other members.
type dialer struct{ env peer.Env }

func newDialer(env *Env, nodeID int32) dialer {
	return dialer{peer.Env{
		RT: env.RT, Net: env.Net, ClientID: fmt.Sprintf("raft-client-%d", nodeID), Events: env.Events, Credentials: env.Credentials,
	}}
}

// withoutEvents returns a dialer whose clients log nothing.
func (d dialer) withoutEvents() dialer {
	d.env.Events = nil
	return d
}

func (d dialer) newClient(name string) *peer.Client { return peer.NewClient(d.env, name) }

// do is like c.Do, but returns errNoAddress if addr is empty or the node has no network.
func (d dialer) do(t *task.T, c *peer.Client, addr string, req kmsg.Request, until clock.Instant) (kmsg.Response, error) {
	if addr == "" || d.env.Net == nil {
		return nil, errNoAddress
	}
	return c.Do(t, addr, req, until)
}
