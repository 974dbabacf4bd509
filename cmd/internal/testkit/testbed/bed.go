// Package testbed gives a test its cluster: the nodes with their defaults, a schema registry, declared files, chaos and
// the report. Package seedlogtest offers it to Go tests, and `seedlog fixture` to tests in other languages.
//
// It returns errors and texts, and leaves it to the caller to fail the test.
package testbed

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/admin/declared"
	"seedlog/cmd/internal/registry"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

// Bed is the cluster of a test. StartRegistry, StartChaos, Reset and Close must not run beside another method.
type Bed struct {
	cluster      *testcluster.Cluster
	moments      *moment.Watcher
	brokers      []string
	log          *slog.Logger
	diskInMemory bool

	registry    *registry.Registry // nil before StartRegistry
	registryURL string
	chaos       *chaos.Runner // nil before StartChaos
	reports     reports
}

// Cluster returns the nodes. Change their state only inside [Bed.Do].
func (b *Bed) Cluster() *testcluster.Cluster { return b.cluster }

// Moments returns the watcher of the clients' steps.
func (b *Bed) Moments() *moment.Watcher { return b.moments }

// Brokers returns the nodes' client addresses, in the order of their IDs.
func (b *Bed) Brokers() []string { return slices.Clone(b.brokers) }

// client returns a client that the rules and the report ignore.
func (b *Bed) client(brokers []string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.Dialer(b.cluster.DialUnobserved), kgo.MetadataMinAge(50*time.Millisecond))
}

// StartRegistry starts a schema registry on a free port.
func (b *Bed) StartRegistry() error {
	client, err := b.client(b.brokers)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		client.Close()
		return err
	}
	b.registry = registry.Start(registry.Config{Client: client, Log: b.log}, listener)
	b.registryURL = "http://" + listener.Addr().String()
	return nil
}

// RegistryURL returns the value of schema.registry.url, or "" if there is no registry.
func (b *Bed) RegistryURL() string { return b.registryURL }

// Apply fits a declared file to the number of nodes and applies it. It waits until the available nodes know the result.
// The plan lists the conflicts that were skipped.
func (b *Bed) Apply(ctx context.Context, file *declared.File) (*declared.Plan, error) {
	if err := b.cluster.CheckQuorum(); err != nil {
		return nil, err
	}
	var brokers []string
	for _, n := range b.cluster.Nodes() {
		if n.Available() {
			brokers = append(brokers, b.brokers[n.ID()-1])
		}
	}
	client, err := b.client(brokers)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	for _, warning := range file.Warnings {
		b.log.Warn("apply-warning", "detail", warning.Error())
	}
	file.Fit(len(b.brokers))
	return file.ApplyAtStart(ctx, client, b.registryURL)
}

// Reset prepares the cluster for another test. It ends chaos, brings all nodes back, and forgets the expectations and
// the clients' traffic. The caller removes its own rules and traps first.
func (b *Bed) Reset(ctx context.Context) error {
	_, failure := b.StopChaos()
	b.chaos = nil
	if err := b.cluster.Restore(ctx); err != nil {
		return errors.Join(failure, err)
	}
	b.reports = reports{}
	b.cluster.Audit().Reset()
	return nil
}

// Close stops the registry and the nodes. It returns the errors of nodes that have failed.
func (b *Bed) Close() error {
	if b.registry != nil {
		b.registry.Kill()
	}
	b.cluster.Heal()
	var failures []error
	kill := b.diskInMemory && b.cluster.CheckFaults() == nil // an in-memory disk is discarded, so a clean stop would only waste time
	for _, n := range b.cluster.Nodes() {
		if kill && n.Running() {
			failures = append(failures, n.Kill())
		}
	}
	return errors.Join(append(failures, b.cluster.Stop())...)
}
