package registry

import (
	"log/slog"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file runs a schema registry without logins inside `seedlog dev` or `seedlog testcontainer`.
// Package registrycmd runs one as a process of its own.

// Embedded is a registry that the user may have turned off.
type Embedded struct {
	Address string // "" for none
	URL     string // set while it runs
	running *Registry
}

// Start serves the registry, which then owns the listener and the client.
func (r *Embedded) Start(listener net.Listener, client *kgo.Client, log *slog.Logger) {
	r.running = Start(Config{Client: client, Hosts: []string{r.Address}, Log: log}, listener)
	r.URL = "http://" + listener.Addr().String()
}

// Stop ends the registry at once, if it was started.
func (r *Embedded) Stop() {
	if r.running != nil {
		r.running.Kill()
	}
}
