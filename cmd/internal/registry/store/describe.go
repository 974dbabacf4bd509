package store

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ClusterID asks the cluster for its ID.
func (s *Store) ClusterID(ctx context.Context) (string, error) {
	metadata, err := kadm.NewClient(s.partition.client).BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// BatchMaxBytes asks the cluster for the topic's max.message.bytes. The result is 0 if the topic does not exist yet.
func (s *Store) BatchMaxBytes(ctx context.Context) (int, error) {
	topics, err := kadm.NewClient(s.partition.client).DescribeTopicConfigs(ctx, s.partition.topic)
	for _, topic := range topics {
		for _, setting := range topic.Configs {
			if setting.Key == "max.message.bytes" {
				return strconv.Atoi(setting.MaybeValue())
			}
		}
	}
	return 0, err
}
