package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

// UnreachableBroker is an active broker that a client cannot use at its advertised address.
type UnreachableBroker struct {
	Broker  int32  `json:"broker"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// unreachable connects to every active broker as a client would, and returns those that fail.
func (s *State) unreachable(ctx context.Context, cl *kgo.Client) []UnreachableBroker {
	ctx, cancel := context.WithTimeout(ctx, cli.BrokerTimeout)
	defer cancel()
	failures := make([]error, len(s.Brokers))
	var probes sync.WaitGroup
	for i, b := range s.Brokers {
		if !b.Fenced {
			probes.Go(func() { failures[i] = s.probe(ctx, cl, b) })
		}
	}
	probes.Wait()
	out := []UnreachableBroker{}
	for i, err := range failures {
		if err != nil {
			out = append(out, UnreachableBroker{s.Brokers[i].ID, s.Brokers[i].Address, err.Error()})
		}
	}
	return out
}

func (s *State) probe(ctx context.Context, cl *kgo.Client, b Broker) error {
	if i := slices.IndexFunc(s.Brokers, func(o Broker) bool { return o.ID != b.ID && !o.Fenced && o.Address == b.Address }); i >= 0 {
		return fmt.Errorf("broker %d advertises the same address", s.Brokers[i].ID)
	}
	resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, cl.Broker(int(b.ID)))
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response in %v", cli.BrokerTimeout)
	case err == nil && resp.ErrorCode == 0 && resp.ClusterID != s.ClusterID:
		return fmt.Errorf("a node of cluster %s listens there", resp.ClusterID)
	}
	return err
}

// usable lists the brokers that are active and reachable.
func (s *State) usable(unreachable []UnreachableBroker) (ids []int32) {
	for _, b := range s.Brokers {
		if !b.Fenced && !slices.ContainsFunc(unreachable, func(u UnreachableBroker) bool { return u.Broker == b.ID }) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
