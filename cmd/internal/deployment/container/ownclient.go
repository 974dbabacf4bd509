package container

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// ownClient connects the process of a container to its own node.
type ownClient struct {
	cli.ClientFlags
	// advertised is the address that the node gives to the clients of its listener at Brokers[0]. It may be a
	// published port, which cannot be reached from inside the container.
	advertised string
}

// chooseListener takes the first listener with the client's protocol, unless the client has bootstrap.servers. Of
// several PLAINTEXT ones it prefers that between the brokers, whose advertised addresses all nodes can reach.
func (c *ownClient) chooseListener(cfg *config.Config) error {
	properties, err := c.ClaimProperties(nil)
	if err != nil || len(c.Brokers) > 0 {
		return err
	}
	protocol := strings.ToUpper(cmp.Or(strings.TrimSpace(properties["security.protocol"]), "PLAINTEXT"))
	usable := slices.DeleteFunc(slices.Clone(cfg.Listeners), func(l config.Listener) bool {
		return cfg.IsControllerListener(l.Name) || cfg.Protocol(l.Name).String() != protocol
	})
	if len(usable) == 0 {
		return fmt.Errorf("no listener for clients uses %s: name a file with client properties in SEEDLOG_APPLY_CONFIG", protocol)
	}
	l := usable[max(0, slices.IndexFunc(usable, func(l config.Listener) bool { return l.Name == cfg.InterBrokerListener && protocol == "PLAINTEXT" }))]
	if l.Everywhere() {
		l.Host = "localhost"
	}
	c.Brokers = []string{l.Addr()}
	for _, a := range cfg.AdvertisedBrokers() {
		if a.Name == l.Name && !cfg.Protocol(l.Name).UsesTLS() {
			c.advertised = a.Addr()
		}
	}
	return nil
}

// open returns a client, which uses dial unless it has TLS or bootstrap.servers of its own.
func (c *ownClient) open(dial dialFunc) (*kgo.Client, error) {
	if c.advertised == "" {
		return c.Client()
	}
	return c.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == c.advertised {
			address = c.Brokers[0]
		}
		return dial(ctx, network, address)
	}))
}
