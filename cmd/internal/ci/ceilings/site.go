package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/ci/loadgen"
	"seedlog/cmd/internal/harness/testca"
)

const (
	topic      = "t"
	partitions = 96
	// warmUpTime lets the nodes connect to each other, or a load become steady.
	warmUpTime   = 3 * time.Second
	startTimeout = time.Minute
)

// site is a cluster with the topic.
type site struct {
	nodes loadgen.Cluster
	tls   *tls.Config // nil for plaintext
}

// startSite also returns the site after an error, because the caller must stop the nodes that have started.
func startSite(ctx context.Context, o *options, l load, dir string) (s *site, err error) {
	s = new(site)
	protocol := "PLAINTEXT"
	settings := slices.Concat(l.brokerSettings, o.settings)
	if l.tls {
		ca := testca.New()
		s.tls = &tls.Config{RootCAs: ca.Pool()}
		protocol = "SSL"
		settings = append(settings, "ssl.truststore.type=PEM", "ssl.truststore.location="+dir+"/trust.pem",
			"ssl.keystore.type=PEM", "ssl.keystore.location="+dir+"/key.pem")
		err = errors.Join(os.WriteFile(dir+"/trust.pem", []byte(ca.TrustStore()), 0o600),
			os.WriteFile(dir+"/key.pem", []byte(ca.KeyStore("broker", "127.0.0.1")), 0o600))
	}
	if l.backup {
		settings = append(settings, "remote.log.storage.system.enable=true", "remote.storage.backup.records.enable=true", "remote.storage.dir="+dir+"/store")
		err = errors.Join(err, os.Mkdir(dir+"/store", 0o700))
	}
	if err != nil {
		return s, err
	}

	if s.nodes, err = loadgen.NewCluster(dir, protocol, settings); err != nil {
		return s, err
	}
	program := loadgen.Seedlog(o.binary)
	program.Start = append([]string{"env", fmt.Sprint("GOMAXPROCS=", o.cores)}, program.Start...)
	err = s.nodes.Each(func(n *loadgen.Node) error {
		if err := n.Format(program); err != nil {
			return err
		}
		return n.Start(program)
	})
	if err != nil {
		return s, err
	}
	return s, s.createTopic(ctx, o.spread)
}

func (s *site) client(opts ...kgo.Opt) (*kgo.Client, error) {
	if s.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(s.tls))
	}
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.nodes.Addresses()...))...)
}

// createTopic waits until all nodes serve, and creates the topic. Node 1 leads all its partitions, unless spread is set.
func (s *site) createTopic(ctx context.Context, spread bool) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err := s.nodes.Each(func(n *loadgen.Node) error {
		for {
			_, err := n.Get(ctx, "/readyz")
			if err == nil || ctx.Err() != nil || n.Crashed() != nil {
				return errors.Join(err, n.Crashed())
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	if err != nil {
		return err
	}

	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(partitions) {
		replicas := []int32{1, 2, 3}
		if spread {
			replicas = []int32{1 + p%3, 1 + (p+1)%3, 1 + (p+2)%3}
		}
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	cl, err := s.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
