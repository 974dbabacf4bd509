package store

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// ClusterID asks the cluster for its ID.
func (s *Store) ClusterID(ctx context.Context) (string, error) {
	metadata, err := kadm.NewClient(s.partition.client).BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// BatchMaxBytes asks the cluster for the topic's max.message.bytes, or for the default that a missing topic will get.
// The result is 0 if the user may not know it.
func (s *Store) BatchMaxBytes(ctx context.Context) (int, error) {
	settings, err := settingsOf(kadm.NewClient(s.partition.client).DescribeTopicConfigs(ctx, s.partition.topic))
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		settings, err = s.partition.brokerSettings(ctx)
	}
	for _, setting := range settings {
		if setting.Key == "max.message.bytes" || setting.Key == "message.max.bytes" {
			return strconv.Atoi(setting.MaybeValue())
		}
	}
	return 0, unlessRefused(err)
}

// brokerSettings returns the settings of one broker. It needs DescribeConfigs on the cluster.
func (p *partition) brokerSettings(ctx context.Context) ([]kadm.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cluster, err := p.metadataRequest().RequestWith(ctx, p.client)
	if err != nil {
		return nil, err
	}
	return settingsOf(kadm.NewClient(p.client).DescribeBrokerConfigs(ctx, cluster.ControllerID))
}

// settingsOf unpacks the description of one resource.
func settingsOf(resources kadm.ResourceConfigs, err error) ([]kadm.Config, error) {
	if err != nil || len(resources) != 1 {
		return nil, cmp.Or(err, errors.New("the broker has not described the settings"))
	}
	return resources[0].Configs, resources[0].Err
}
