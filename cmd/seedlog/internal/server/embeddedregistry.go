package server

import (
	"fmt"
	"log/slog"
	"net"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/net/tcp"
)

// embeddedRegistry is a schema registry without logins, in the process of `seedlog dev` or of the test image.
type embeddedRegistry struct {
	address string // "" for none
	url     string // set while it runs
	running *registry.Registry
}

const devRegistryAddress = "127.0.0.1:" + registry.DefaultPort

// start serves the registry, which then owns the listener and the client.
func (r *embeddedRegistry) start(listener net.Listener, client *kgo.Client, log *slog.Logger) {
	r.running = registry.Start(registry.Config{Client: client, Hosts: []string{r.address}, Log: log}, listener)
	r.url = "http://" + listener.Addr().String()
}

func (r *embeddedRegistry) stop() {
	if r.running != nil {
		r.running.Kill()
	}
}

// checkRegistryFlag chooses the address of the registry of `seedlog dev`.
func (f *DevFlags) checkRegistryFlag(c *cobra.Command) error {
	r := &f.ownRegistry
	switch {
	case c.Flags().Changed("registry"):
	case f.registry.URLs != "":
		r.address = "" // the user has a registry, which may use this cluster's topic and the default port
	case c.Flags().Changed("port") || c.Flags().NArg() > 0:
		r.address = anyLoopbackPort // leave the default address to the cluster on the default ports
	}
	if r.address == "" {
		return nil
	}
	if address, err := net.ResolveTCPAddr("tcp", r.address); err != nil || !address.IP.IsLoopback() {
		return cli.Usagef("--registry %q must be a loopback host:port; `seedlog registry` serves other addresses", r.address)
	}
	return nil
}

// startRegistry starts the registry of `seedlog dev`. Call it after the nodes have bound their ports, so that it cannot
// take one of them. opts are added to the client's options.
func (f *DevFlags) startRegistry(c *cobra.Command, stderr *syncPrinter, brokers []string, opts ...kgo.Opt) error {
	r := &f.ownRegistry
	if r.address == "" {
		return nil
	}
	listener, err := tcp.ListenExclusive(r.address)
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
	r.start(listener, client, slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil)))
	stderr.printf("schema.registry.url=%s\n", r.url) // scripts expect only bootstrap.servers on standard output
	if f.registry.URLs == "" {
		f.registry.URLs = r.url
		f.decoder, err = f.registry.Decoder(&cli.ClientFlags{})
	}
	return err
}
