package protocol

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/clients/wire"
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/script"
)

// createByMetadata asks for a new topic, which must have the given error and number of partitions.
func createByMetadata(s *script.Script, t *task.T, p *client.Plain, version int16, name string, want *kerr.Error, partitions int) {
	req := wire.Metadata(version, name)
	req.AllowAutoTopicCreation = true
	resp, err := p.Call(t, req)
	if s.NoError(err, "Metadata") {
		topic := resp.(*kmsg.MetadataResponse).Topics[0]
		s.ExpectCode(topic.ErrorCode, want, "Metadata for the topic "+name)
		s.Must(len(topic.Partitions) == partitions, checker.KafkaErrorCodes, "%s has %d partitions, want %d", name, len(topic.Partitions), partitions)
	}
}

// automaticCreation checks that a client gets a new topic with its first request, and can write to it at once.
func automaticCreation(r *harness.Run) {
	r.Set("auto.create.topics.enable", "true")
	script.Single(r, func(s *script.Script) {
		s.Client("ask once in each version", func(t *task.T, p *client.Plain) {
			for version := range int16(14) {
				topic := &client.Topic{Name: fmt.Sprint("new-", version)}
				createByMetadata(s, t, p, version, topic.Name, nil, 1)
				resp, err := p.Call(t, client.ProduceRequest(topic, 0, 9, 1, script.Batch(t.UnixMilli(), script.NoProducer, 1, 50, 0)))
				if s.NoError(err, "Produce") {
					s.ExpectCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, nil, "the first Produce")
				}
			}
		})
	})
}

// automaticCreationWithLag gives each broker a partition of each new topic. While broker 5 gets no metadata, the request
// that creates a topic must not name it, even if broker 5 still leads a deleted topic of that name.
func automaticCreationWithLag(r *harness.Run) {
	r.Set("auto.create.topics.enable", "true")
	r.Set("num.partitions", "6")
	r.Set("broker.session.timeout.ms", "30000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.ClientAt(4, "create with all brokers", func(t *task.T, p *client.Plain) {
			old := kmsg.CreateTopicsRequestTopic{Topic: "again", NumPartitions: -1, ReplicationFactor: -1}
			for i := range int32(6) {
				old.ReplicaAssignment = append(old.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{5}})
			}
			_, err := p.Call(t, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{old}})
			s.NoError(err, "CreateTopics")
			createByMetadata(s, t, p, 12, "first", nil, 6)
		})
		s.Disconnect(5, 1, 2, 3)
		s.DeleteTopic(4, "again")
		s.ClientAt(4, "create while a broker lags", func(t *task.T, p *client.Plain) {
			began := t.Now()
			createByMetadata(s, t, p, 12, "again", kerr.UnknownTopicOrPartition, 0)
			s.Must(t.Now().Sub(began) < 4*time.Second, checker.TimelyResponses, "Metadata takes %v", t.Now().Sub(began))
			createByMetadata(s, t, p, 12, "again", nil, 6)
		})
		s.Reconnect()
	})
}
