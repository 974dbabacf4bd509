package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/cluster"
)

const (
	// patience is how long anything may take. Waits below it are only measured.
	patience = 10 * time.Minute
	// retryPause replaces the clients' growing pauses, which would hide the cluster's share of a wait.
	retryPause = 100 * time.Millisecond
)

// site is a cluster with an administrator's client.
type site struct {
	nodes cluster.Cluster
	raw   *kgo.Client
	admin *kadm.Client
}

// newSite empties dir, and starts no node. The context that it returns ends when a node crashes. The function kills the nodes.
func newSite(ctx context.Context, dir string) (*site, context.Context, func() error, error) {
	nodes, err := cluster.New(dir, "PLAINTEXT", []string{"group.initial.rebalance.delay.ms=0"})
	if err = errors.Join(err, os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s := &site{nodes: nodes}
	s.raw = s.client(ctx)
	s.admin = kadm.NewClient(s.raw)
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	go func() {
		for sleep(ctx, time.Second) {
			if err := nodes.Each((*cluster.Node).Crashed); err != nil {
				cancel(err)
			}
		}
	}()
	return s, ctx, func() error {
		cancel(nil)
		s.raw.Close()
		return nodes.Each((*cluster.Node).Kill)
	}, nil
}

// client returns a new client that retries for as long as ctx lasts.
func (s *site) client(ctx context.Context, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.WithContext(ctx), kgo.SeedBrokers(s.nodes.Addresses()...), kgo.MetadataMinAge(retryPause), kgo.RequestRetries(math.MaxInt32),
		kgo.RetryTimeout(patience), kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, opts)...)
	if err != nil {
		panic(err) // the options are constant
	}
	return cl
}

// placement returns the leader and the replicas of each partition of the topics, or of all topics if none is named.
func (s *site) placement(ctx context.Context, topics ...string) (map[partition]kmsg.MetadataResponseTopicPartition, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, s.raw)
	if err != nil {
		return nil, err
	}
	all := map[partition]kmsg.MetadataResponseTopicPartition{}
	for _, t := range resp.Topics {
		err = cmp.Or(err, kerr.ErrorForCode(t.ErrorCode))
		for _, p := range t.Partitions {
			all[partition{*t.Topic, p.Partition}] = p
		}
	}
	return all, err
}

// balance waits until every replica is in sync, and then returns each leadership to its preferred replica.
func (s *site) balance(ctx context.Context) error {
	return await(ctx, "complete ISRs and preferred leaders", time.Second, func() error {
		all, err := s.placement(ctx)
		misled := kadm.TopicsSet{}
		for name, p := range all {
			if len(p.ISR) < cluster.Size {
				return fmt.Errorf("the ISR of %v is %v", name, p.ISR)
			} else if p.Leader != p.Replicas[0] {
				misled.Add(name.topic, name.index)
			}
		}
		if len(misled) > 0 {
			_, err = s.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, misled)
			return cmp.Or(err, errors.New("some partitions have another leader"))
		}
		return err
	})
}

// await repeats try until it succeeds.
func await(ctx context.Context, what string, pause time.Duration, try func() error) error {
	for began := time.Now(); ; {
		if err := try(); err == nil {
			return nil
		} else if time.Since(began) > patience || !sleep(ctx, pause) {
			return fmt.Errorf("waiting for %s: %w", what, cmp.Or(context.Cause(ctx), err))
		}
	}
}

// sleep reports whether ctx still lasts.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
