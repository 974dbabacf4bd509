// Package embeddedregistry runs a schema registry without logins inside `seedlog dev` or `seedlog testcontainer`.
// Package registrycmd runs one as a process of its own.
package embeddedregistry

import (
	"log/slog"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry"
)

// Registry is a registry that the user may have turned off.
type Registry struct {
	Address string // "" for none
	URL     string // set while it runs
	running *registry.Registry
}

// Start serves the registry, which then owns the listener and the client.
func (r *Registry) Start(listener net.Listener, client *kgo.Client, log *slog.Logger) {
	r.running = registry.Start(registry.Config{Client: client, Hosts: []string{r.Address}, Log: log}, listener)
	r.URL = "http://" + listener.Addr().String()
}

// Stop ends the registry at once, if it was started.
func (r *Registry) Stop() {
	if r.running != nil {
		r.running.Kill()
	}
}
