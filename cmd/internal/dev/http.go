package dev

import (
	"net"
	"strconv"

	"seedlog/cmd/internal/cli"
	"seedlog/net/tcp"
)

const (
	defaultHTTPAddress = "127.0.0.1:9644"
	anyLoopbackPort    = "127.0.0.1:0"
)

// httpAddresses returns the HTTP address of each node. Node 1 gets the address `first`, and the others get the
// following ports. If `first` is empty or has port 0, all nodes get it unchanged.
func httpAddresses(first string, nodes int) ([]string, error) {
	addresses := make([]string, nodes)
	if first == "" {
		return addresses, nil
	}
	host, portText, _ := net.SplitHostPort(first) // after an error portText is empty, so Atoi fails
	port, err := strconv.Atoi(portText)
	if err != nil || port < 0 || port > 65536-nodes {
		return nil, cli.Usagef("--http %q: want host:port, with room for %d consecutive ports", first, nodes)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	for i := range addresses {
		addresses[i] = net.JoinHostPort(host, strconv.Itoa(port))
		if port != 0 {
			port++
		}
	}
	return addresses, nil
}

// httpPortsFree reports whether every node could listen on its HTTP address.
func (f *Flags) httpPortsFree() bool {
	addresses, err := httpAddresses(f.http, f.Nodes)
	for _, address := range addresses {
		ln, err := tcp.ListenExclusive(address)
		if err != nil {
			return false
		}
		ln.Close()
	}
	return err == nil
}
