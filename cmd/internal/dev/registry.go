package dev

import (
	"fmt"
	"log/slog"
	"net"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry"
	"seedlog/net/tcp"
)

const defaultRegistryAddress = "127.0.0.1:" + registry.DefaultPort

// checkRegistryFlag chooses the address of the registry of `seedlog dev`.
func (f *Flags) checkRegistryFlag(c *cobra.Command) error {
	r := &f.ownRegistry
	switch {
	case c.Flags().Changed("registry"):
	case f.registry.URLs != "":
		r.Address = "" // the user has a registry, which may use this cluster's topic and the default port
	case c.Flags().Changed("port") || c.Flags().NArg() > 0:
		r.Address = anyLoopbackPort // leave the default address to the cluster on the default ports
	}
	if r.Address == "" {
		return nil
	}
	if address, err := net.ResolveTCPAddr("tcp", r.Address); err != nil || !address.IP.IsLoopback() {
		return cli.Usagef("--registry %q must be a loopback host:port; `seedlog registry` serves other addresses", r.Address)
	}
	return nil
}

// startRegistry starts the registry of `seedlog dev`. Call it after the nodes have bound their ports, so that it cannot
// take one of them. opts are added to the client's options.
func (f *Flags) startRegistry(c *cobra.Command, stderr *syncPrinter, brokers []string, opts ...kgo.Opt) error {
	r := &f.ownRegistry
	if r.Address == "" {
		return nil
	}
	listener, err := tcp.ListenExclusive(r.Address)
	if err != nil && !c.Flags().Changed("registry") {
		stderr.printf("warning: the schema registry cannot use its default address: %v; using a free loopback port\n", err)
		listener, err = net.Listen("tcp", anyLoopbackPort)
	}
	if err != nil {
		return fmt.Errorf("--registry: %w", err)
	}
	client, err := (&cli.ClientFlags{Brokers: brokers}).Client(opts...)
	if err != nil {
		listener.Close()
		return err
	}
	r.Start(listener, client, slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil)))
	stderr.printf("schema.registry.url=%s\n", r.URL) // scripts expect only bootstrap.servers on standard output
	if f.registry.URLs == "" {
		f.registry.URLs = r.URL
		f.decoder, err = f.registry.Decoder(&cli.ClientFlags{})
	}
	return err
}
