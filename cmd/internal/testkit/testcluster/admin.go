package testcluster

// Administrative requests use fixed versions on a connection of their own. A client library would
// bring goroutines and mutexes that hold up virtual time.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/faulthost"
	"seedlog/node/config"
	"seedlog/node/conn"
)

const requestTimeout = 5 * time.Second

// errNeedsPlaintext is final, unlike the errors of a connection.
var errNeedsPlaintext = errors.New("moves and rebalances need a PLAINTEXT listener for clients")

// CheckAdmin returns why the cluster cannot send itself administrative requests, or nil.
func (c *Cluster) CheckAdmin() error {
	_, err := c.nodes[0].plaintextAddr()
	return err
}

func (n *Node) plaintextAddr() (string, error) {
	cfg := n.spec.Config
	i := slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool {
		return !cfg.IsControllerListener(l.Name) && cfg.Protocol(l.Name) == config.Plaintext
	})
	if i < 0 {
		return "", errNeedsPlaintext
	}
	return cfg.Listeners[i].Addr(), nil
}

// request sends a request that neither the rules nor the report see.
func request[R kmsg.Response](ctx context.Context, n *Node, req kmsg.Request, version int16) (resp R, err error) {
	addr, err := n.plaintextAddr()
	if err != nil {
		return resp, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c, err := n.cluster.Dial(ctx, "tcp", addr)
	if err != nil {
		return resp, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if n.cluster.noFaults == nil {
		if _, err := c.Write([]byte{faulthost.Marker}); err != nil {
			return resp, err
		}
	}
	req.SetVersion(version)
	body, err := RoundTrip(c, "seedlog", req)
	if err != nil {
		return resp, fmt.Errorf("%s to node %d: %w", kmsg.NameForKey(req.Key()), n.id, err)
	}
	return body.(R), nil
}

// RoundTrip sends a request in its own version, and reads the response.
func RoundTrip(c io.ReadWriter, clientID string, req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, readResponse(c, resp)
}

func readResponse(r io.Reader, resp kmsg.Response) (err error) {
	var head [8]byte // size and correlation ID
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	body := make([]byte, max(4, binary.BigEndian.Uint32(head[:]))-4)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	if resp.IsFlexible() {
		if body, err = conn.SkipTags(body); err != nil {
			return err
		}
	}
	return resp.ReadFrom(body)
}

// firstError returns the error of the first code that is not zero.
func firstError(codes ...int16) error {
	for _, code := range codes {
		if code != 0 {
			return kerr.ErrorForCode(code)
		}
	}
	return nil
}

// refused reports whether repeating a request is pointless.
func refused(err error) bool {
	code, isKafka := errors.AsType[*kerr.Error](err)
	return isKafka && !code.Retriable || errors.Is(err, errNeedsPlaintext)
}
