package seedlogtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/faultplan"
	"seedlog/cmd/internal/testkit/program"
)

// ServiceFault is a kind of fault that hits a [Service] itself.
type ServiceFault string

const (
	// ServiceKills close an instance's connections and end its context, at its commits and outputs.
	ServiceKills ServiceFault = "kills"
	// ServiceRestarts end an instance's context while its sends are under way, as SIGTERM does in a deployment.
	ServiceRestarts ServiceFault = "restarts"
	// FailedSends refuse a send with an error that client libraries do not retry.
	FailedSends ServiceFault = "failed-sends"
	// AbortedTransactions refuse a transactional send, so that its transaction must abort.
	AbortedTransactions ServiceFault = "aborts"
	// ServicePauses freeze an instance's connections until its group has moved on. They need two instances.
	ServicePauses ServiceFault = "pauses"
)

// Service is an application for [Cluster.RunService].
type Service struct {
	// Run runs one instance until ctx ends. Its clients must connect with [Instance.Dial]. It is called again after a
	// fault has ended it, and after it has returned an error.
	Run func(ctx context.Context, in *Instance) error
	// Input writes a few hundred records for the service, and returns. Its clients connect with [Cluster.Dial].
	Input func(ctx context.Context) error
	// Seed chooses the faults and the records that they hit. Run several consecutive seeds.
	Seed int
	// Instances is how many calls of Run go on at once. The default is one.
	Instances int
	// Faults is empty for all kinds.
	Faults []ServiceFault
	// Wait is how long the service may make no progress after the faults. The default is a minute.
	Wait time.Duration
}

// Instance is one call of [Service.Run].
type Instance struct {
	// ID numbers the instances from 0. It stays the same after a restart.
	ID   int
	call *program.Call
}

// Dial connects to a node. Pass it to each Kafka client of the instance.
func (in *Instance) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return in.call.Dial(ctx, network, address)
}

// Killed reports whether a fault has killed the instance. Goroutines cannot be killed, so a test's database should
// refuse the writes of a killed instance.
func (in *Instance) Killed() bool { return in.Alive().Err() != nil }

// Alive returns a context that ends when the instance is killed, and not when it is asked to stop. Use it for the work
// of a shutdown, and with kgo.WithContext, so that a killed client does not retry for ever.
func (in *Instance) Alive() context.Context { return in.call.Alive() }

// RunService tests a service as `seedlog test` does. It starts the service and its input, injects the faults of the
// service and then those of the brokers, lets the service catch up, and stops it. The cluster must not have the option [Chaos].
//
// The error says that the service has failed, has not caught up or has done nothing. Call [Cluster.Report] afterwards
// for the findings, including those of the cluster's expectations. A topic that the service writes and that no expectation
// covers is printed as not checked.
func (c *Cluster) RunService(s Service) error {
	c.tb.Helper()
	c.must(c.checkUsable())
	cfg := c.serviceConfig(s)
	c.must(c.checkService(s, cfg))
	result, err := program.Run(c.tb.Context(), c.inner, cfg)
	c.must(err)
	if errors.Is(result.Failure, program.ErrNeverConnected) {
		return fmt.Errorf("%w with Instance.Dial", result.Failure)
	}
	c.printService(result)
	return result.Failure
}

// printService prints what the service has done, and what the expectations have not compared.
func (c *Cluster) printService(result program.Result) {
	coverage := c.inner.Audit().Coverage(false)
	for _, gap := range append(result.Gaps, coverage.Gaps...) {
		c.printUnchecked([]string{gap.Text})
		c.printedGaps.Store(gap.Text, true)
	}
	c.printUnchecked(append(result.Notes, result.CrashNotes()...))

	fmt.Fprintf(c.tb.Output(), "service: %v; %s\n", c.inner.Audit().Evidence(), result.Hits)
	for _, o := range coverage.Outputs {
		for _, text := range o.Results {
			fmt.Fprintf(c.tb.Output(), "service: output %q: %s\n", o.Topic, text)
		}
	}
}

func (c *Cluster) serviceConfig(s Service) program.Config {
	cfg := program.Config{
		Start: func(id, _ int) (program.Process, error) {
			return program.StartFunction(c.Dial, func(ctx context.Context, call *program.Call) error { return s.Run(ctx, &Instance{id, call}) }), nil
		},
		Input: func() (program.Process, error) {
			return program.StartFunction(c.Dial, func(ctx context.Context, _ *program.Call) error { return s.Input(ctx) }), nil
		},
		Instances: cmp.Or(s.Instances, 1), Chaos: chaos.Config{Seed: s.Seed, Interval: program.QuickInterval}, Expectations: c.inner.Audit().Expectations(),
		Log: c.tb.Output(), Restart: true, Timeout: program.DefaultTimeout + s.Wait, Wait: cmp.Or(s.Wait, program.DefaultWait),
	}
	for _, kind := range s.Faults {
		cfg.Faults = append(cfg.Faults, faultplan.Kind(kind))
	}
	if len(s.Faults) == 0 {
		cfg.Faults = faultplan.KindsFor(cfg.Instances)
	}
	return cfg
}

func (c *Cluster) checkService(s Service, cfg program.Config) error {
	switch {
	case s.Run == nil || s.Input == nil:
		return errors.New("a Service needs Run and Input")
	case s.Instances < 0 || s.Instances > program.InstancesMax || s.Wait < 0:
		return fmt.Errorf("a Service may have up to %d Instances, and its Wait must not be negative", program.InstancesMax)
	case c.bed.HasChaos():
		return errors.New("RunService injects the faults of the brokers itself: remove the option Chaos, and set Service.Seed")
	}
	for _, kind := range cfg.Faults {
		if err := kind.Check(cfg.Instances); err != nil {
			return err
		}
	}
	return chaos.Check(c.inner, cfg.Chaos)
}
