package apps

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// plainTopic keeps all its records, so that nothing can hide a loss.
	plainTopic     = "plain"
	compactedTopic = "compacted"
	// trimmedTopic is the target of DeleteRecords.
	trimmedTopic = "trimmed"

	partitionsPerTopic = 3
)

var topics = []string{plainTopic, compactedTopic, trimmedTopic}

func (p partition) name() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

func partitionsOf(topics ...string) (all []partition) {
	for _, topic := range topics {
		for i := range int32(partitionsPerTopic) {
			all = append(all, partition{topic, i})
		}
	}
	return all
}

// BrokerSettings returns the settings that make the brokers' periodic work happen within a short run.
func BrokerSettings() map[string]string {
	return map[string]string{
		"log.cleaner.backoff.ms":                   "1000",
		"log.retention.check.interval.ms":          "1000",
		"producer.id.expiration.check.interval.ms": "1000",
		"offsets.topic.num.partitions":             "3",
		"transaction.state.log.num.partitions":     "3",
	}
}

// CreateTopics creates the applications' topics. The options say how to reach the cluster.
func CreateTopics(ctx context.Context, opts ...kgo.Opt) error {
	admin, err := kadm.NewOptClient(opts...)
	if err != nil {
		return err
	}
	defer admin.Close()
	for _, topic := range topics {
		configs := map[string]*string{"min.insync.replicas": new("2"), "retention.ms": new("-1"), "internal.segment.bytes": new("16384")}
		if topic == compactedTopic {
			configs["cleanup.policy"] = new("compact")
			configs["min.cleanable.dirty.ratio"] = new("0.01")
			configs["delete.retention.ms"] = new("10000")
		}
		if _, err := admin.CreateTopic(ctx, partitionsPerTopic, 3, configs, topic); err != nil {
			return fmt.Errorf("creating topic %s: %w", topic, err)
		}
	}
	return nil
}
