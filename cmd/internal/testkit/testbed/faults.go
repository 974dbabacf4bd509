package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/testcluster"
)

// Do runs op between two faults of chaos.
func (b *Bed) Do(op func() error) error {
	if b.chaos != nil {
		defer b.chaos.Suspend()()
	}
	return op()
}

// StartChaos begins to inject faults, and prints a line for each.
func (b *Bed) StartChaos(cfg chaos.Config, out io.Writer) error {
	if b.chaos != nil {
		select {
		case <-b.chaos.Done():
		default:
			return errors.New("chaos is running already: stop it first")
		}
	}
	if _, err := b.StopChaos(); err != nil {
		return err
	}
	if err := chaos.Check(b.cluster, cfg); err != nil {
		return err
	}
	b.chaos = chaos.Start(b.cluster, cfg, out)
	return nil
}

// HasChaos reports whether chaos was started.
func (b *Bed) HasChaos() bool { return b.chaos != nil }

// StopChaos ends chaos, if there is any, and waits until a killed node serves again. An error means that a node has failed.
func (b *Bed) StopChaos() (faults int, err error) {
	if b.chaos == nil {
		return 0, nil
	}
	err = b.chaos.Stop()
	return b.chaos.Faults(), err
}

// Locator finds the partition whose leader is to be looked up or moved.
type Locator func(context.Context, *testcluster.Cluster) (testcluster.Partition, error)

// Partition locates a partition by its name.
func Partition(topic string, index int32) Locator {
	return func(context.Context, *testcluster.Cluster) (testcluster.Partition, error) {
		return testcluster.Partition{Topic: topic, Index: index}, nil
	}
}

// Group locates the partition whose leader coordinates a group.
func Group(id string) Locator { return coordinating(testcluster.GroupCoordinator, id) }

// Transaction locates the partition whose leader coordinates a transactional ID.
func Transaction(id string) Locator { return coordinating(testcluster.TxnCoordinator, id) }

func coordinating(typ testcluster.CoordinatorType, key string) Locator {
	return func(ctx context.Context, c *testcluster.Cluster) (testcluster.Partition, error) {
		return c.CoordinatorPartition(ctx, typ, key)
	}
}

// Leader returns the ID of a partition's leader. It waits for a failover that is under way.
func (b *Bed) Leader(ctx context.Context, locate Locator) (id int, err error) {
	err = b.Do(func() error {
		p, err := locate(ctx, b.cluster)
		if err == nil {
			id, err = b.cluster.Leader(ctx, p)
		}
		return err
	})
	return id, err
}

// MoveLeader makes a node the leader of a partition, and waits until it leads.
func (b *Bed) MoveLeader(ctx context.Context, locate Locator, to int) error {
	return b.Do(func() error {
		p, err := locate(ctx, b.cluster)
		if err != nil {
			return err
		}
		return b.cluster.MoveLeader(ctx, p, to)
	})
}

// Requests selects the requests to which a rule applies. Only API is required.
type Requests struct {
	API, Topic, ClientID string
	Count                int
}

// Delay returns the action that delays a response.
func Delay(delay time.Duration) (intercept.Action, error) {
	if delay <= 0 {
		return intercept.Action{}, fmt.Errorf("the delay must be positive, not %v", delay)
	}
	return intercept.Action{Delay: delay}, nil
}

// AddRule applies an action to the responses of some requests.
func (b *Bed) AddRule(to Requests, action intercept.Action) (*intercept.Rule, error) {
	if to.Count < 0 {
		return nil, fmt.Errorf("the count must not be negative: %d", to.Count)
	}
	if err := b.cluster.CheckFaults(); err != nil {
		return nil, err
	}
	api, err := intercept.ParseAPI(to.API)
	if err != nil {
		return nil, err
	}
	rule := &intercept.Rule{API: api, Topic: to.Topic, ClientID: to.ClientID, Limit: to.Count, Action: action}
	return rule, b.cluster.Rules().Add(rule)
}
