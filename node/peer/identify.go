package peer

import (
	"errors"
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// ErrWrongNode means that the address led to another node than the expected one. The request was not sent, and
// the next one resolves the address again.
var ErrWrongNode = errors.New("reached the wrong node")

// AnyNode is the argument of [Client.Expect] for an address whose node is not known.
const AnyNode = -1

// unidentifiedAge is how long a connection is used if its node cannot be checked. A connection to the wrong
// node thus ends at most this long after DNS is right again.
const unidentifiedAge = task.Timeout(time.Minute)

// Expect sets the node that the following requests are meant for.
func (c *Client) Expect(node int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expected = node
}

// Expect calls remote's Expect method, if it has one. It is for interfaces that a [Client] implements.
func Expect(remote any, node int32) {
	if c, ok := remote.(interface{ Expect(int32) }); ok {
		c.Expect(node)
	}
}

// Disconnect makes the next request resolve its address again. Call it if a response shows that the connection
// may lead to the wrong node.
func (c *Client) Disconnect() { c.drop() }

// checkNode returns ErrWrongNode if conn leads to another node than the expected one.
func (c *Client) checkNode(t *task.T, conn net.Conn, until clock.Instant) error {
	c.mu.Lock()
	expected := c.expected
	c.mu.Unlock()
	if expected < 0 && !c.env.External {
		return nil
	}
	if err := c.loadVersions(t, conn, until); err != nil {
		return err
	}
	switch {
	case !c.identified || expected < 0:
		c.replaceAt = min(c.replaceAt, t.Deadline(unidentifiedAge))
	case c.node.OtherCluster:
		return fmt.Errorf("%w: %s leads to another cluster; check its DNS record and the address of node %d", ErrWrongNode, c.addr, expected)
	case c.node.ID != expected:
		return fmt.Errorf("%w: %s leads to node %d; check its DNS record and the address of node %d", ErrWrongNode, c.addr, c.node.ID, expected)
	}
	return nil
}
