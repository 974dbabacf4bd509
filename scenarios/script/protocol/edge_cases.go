package protocol

// The expected values in this file are the responses of Kafka 4.4 to the same requests.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// expectCodes checks the error code of each partition or resource of a response.
func expectCodes(c *script.Client, what string, req kmsg.Request, want ...*kerr.Error) {
	var codes []int16
	resp, err := c.Try(req)
	c.NoError(err, what)
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				codes = append(codes, p.ErrorCode)
			}
		}
	case *kmsg.FetchResponse:
		for _, p := range fetchedPartitions(r) {
			codes = append(codes, p.ErrorCode)
		}
	case *kmsg.MetadataResponse:
		for _, topic := range r.Topics {
			codes = append(codes, topic.ErrorCode)
		}
	case *kmsg.DescribeConfigsResponse:
		for _, resource := range r.Resources {
			codes = append(codes, resource.ErrorCode)
		}
	case *kmsg.OffsetForLeaderEpochResponse:
		for _, topic := range r.Topics {
			codes = append(codes, topic.Partitions[0].ErrorCode)
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, topic := range r.Topics {
			codes = append(codes, topic.Partitions[0].ErrorCode)
		}
	}
	c.Must(len(codes) == len(want), checker.KafkaErrorCodes, "%s: %d results, want %d", what, len(codes), len(want))
	for i, code := range codes {
		c.ExpectCode(code, want[i], what)
	}
}

func fetchedPartitions(r *kmsg.FetchResponse) (all []kmsg.FetchResponseTopicPartition) {
	for _, topic := range r.Topics {
		all = append(all, topic.Partitions...)
	}
	return all
}

func fetchEdgeCases(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		first, second := s.Topic("first", 1), s.Topic("second", 1)
		s.Fill(first, 1)
		s.Fill(second, 1)
		s.Client("a limit below the first batch", func(c *script.Client) {
			req, _ := wire.Fetch(13, "", first.ID, 0, 0)
			wire.AddFetch(req, "", second.ID, 0, 0).PartitionMaxBytes = 100
			got := fetchedPartitions(c.Call(req))
			c.Must(len(got) == 2 && len(got[1].RecordBatches) == 0, checker.KafkaErrorCodes, "a partition has only a fragment of a batch")
		})
		s.Client("min_bytes with a batch that does not fit", func(c *script.Client) {
			req, _ := wire.Fetch(13, "", first.ID, 0, 0)
			wire.AddFetch(req, "", second.ID, 0, 0)
			all := fetchedPartitions(c.Call(req))
			n := int32(len(all[0].RecordBatches))
			req.MinBytes = n + 50
			req.MaxBytes = n + 50
			req.MaxWaitMillis = 2000
			began := c.T.Now()
			c.Call(req)
			waited := c.T.Now().Sub(began)
			c.Must(waited < time.Second, checker.TimelyResponses, "the fetch waits %v, although enough bytes are available", waited)
		})
		s.Client("a negative leader epoch", func(c *script.Client) {
			req, part := wire.Fetch(13, "", first.ID, 0, 0)
			part.CurrentLeaderEpoch = -2
			expectCodes(c, "Fetch", req, nil)
			expectCodes(c, "OffsetForLeaderEpoch", wire.EpochEnds(4, first.Name, 0, -2, 0), kerr.FencedLeaderEpoch)
		})
		incremental := kmsg.NewPtrFetchRequest()
		incremental.Version = 13
		next := func() *kmsg.FetchRequest { incremental.SessionEpoch++; return incremental }
		s.Client("a session", func(c *script.Client) {
			req, part := wire.Fetch(13, "", first.ID, 0, 2)
			req.SessionEpoch = 0
			req.SessionID = c.Call(req).SessionID
			req.SessionEpoch = 1
			part.CurrentLeaderEpoch = 0
			expectCodes(c, "a consumer has learned the leader epoch", req)
			incremental.SessionID, incremental.SessionEpoch = req.SessionID, 1
			c.Delete(first.Name)
			expectCodes(c, "a deleted topic", next(), kerr.UnknownTopicOrPartition)
		})
		s.Topic(first.Name, 1)
		s.Client("the same session", func(c *script.Client) { expectCodes(c, "a recreated topic", next(), kerr.InconsistentTopicID) })
	})
}

func adminEdgeCases(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		kept := s.Topic("kept", 1, [2]string{"cleanup.policy", ""})
		twice := s.Topic("twice", 1, [2]string{"cleanup.policy", "delete,delete"})
		s.Fill(kept, 2)
		s.Client("each request", func(c *script.Client) {
			c.DeleteRecords(kept, 2) // allowed without a cleanup policy

			byID := wire.Metadata(11, kept.Name)
			byID.Topics = append(byID.Topics, kmsg.MetadataRequestTopic{TopicID: twice.ID})
			expectCodes(c, "a topic ID before version 12", byID, kerr.InvalidRequest, kerr.InvalidRequest)

			refusedOffsetFetch(c)

			describe := wire.DescribeTopicConfigs(4, twice.Name, "cleanup.policy")
			for _, resource := range c.Call(describe).Resources {
				c.Must(*resource.Configs[0].Value == "delete", checker.KafkaErrorCodes, "cleanup.policy is %s", *resource.Configs[0].Value)
			}
			describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{ResourceName: "unknown type"})
			expectCodes(c, "an unknown resource type", describe, kerr.InvalidRequest, kerr.InvalidRequest)
		})
	})
}

func refusedOffsetFetch(c *script.Client) {
	c.FindCoordinator()
	c.CallCoordinator(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "a", SubscribedTopicNames: []string{"kept"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	fetch := &kmsg.OffsetFetchRequest{Version: 10, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: "g", MemberID: new("nobody"), Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: [16]byte{9}, Partitions: []int32{0}}},
	}}}
	for _, g := range c.Call(fetch).Groups {
		c.ExpectCode(g.ErrorCode, kerr.UnknownMemberID, "OffsetFetch of an unknown member")
		c.Must(len(g.Topics) == 0, checker.KafkaErrorCodes, "a group with an error has %d topics, want none", len(g.Topics))
	}
}

func produceEdgeCases(r *harness.Run) {
	r.Set("transaction.state.log.replication.factor", "1")
	r.Set("transaction.state.log.min.isr", "1")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 2, [2]string{"message.timestamp.type", "LogAppendTime"})
		s.Client("each request", func(c *script.Client) {
			txn := "txn"
			c.FindCoordinator()
			c.CallCoordinator(wire.FindCoordinator(3, 1, txn))
			owner := wire.NewProducer(txn)
			granted := c.CallCoordinator(owner.Init(4, time.Minute))
			c.ExpectCode(granted.ErrorCode, nil, "InitProducerId")
			owner.Adopt(granted)
			valid := client.SpecOf(owner, 0)
			refusedTransactions(c, topic, txn, valid)
			expectCodes(c, "a valid batch", edgeProduce(c, topic, 12, &txn, valid), nil)
			c.Call(owner.End(5, false))
			got := c.Await(topic, 0, 1, 10*time.Second)
			c.Must(len(got.Batches) == 1 && got.Batches[0].LogAppendTime(), checker.AppendTimeStamped, "the marker lacks the topic's timestamp type")
		})
	})
}

func refusedTransactions(c *script.Client, topic *client.Topic, txn string, valid client.BatchSpec) {
	unknownTopic := edgeProduce(c, &client.Topic{Name: "nosuch"}, 9, nil, client.NoProducer)
	unknownTopic.Acks = 2
	expectCodes(c, "an unknown topic and acks=2", unknownTopic, kerr.UnknownTopicOrPartition)
	expectCodes(c, "no transactional ID", edgeProduce(c, topic, 12, nil, client.NoProducer, valid),
		kerr.TransactionalIDAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed)

	later := valid
	unsequenced := valid
	zstd := valid
	later.ProducerEpoch++
	expectCodes(c, "two epochs", edgeProduce(c, topic, 12, &txn, valid, later), kerr.InvalidProducerIDMapping, kerr.InvalidProducerIDMapping)
	unsequenced.ProducerID = valid.ProducerID + 1
	unsequenced.BaseSequence = -1
	expectCodes(c, "an invalid batch of an unknown producer", edgeProduce(c, topic, 12, &txn, unsequenced), kerr.InvalidProducerIDMapping)
	zstd.Codec = client.Zstd
	tooOld := edgeProduce(c, topic, 6, &txn, zstd)
	expectCodes(c, "zstd in version 6 outside a transaction", tooOld, kerr.UnsupportedCompressionType)
	tooOld.Acks = 2
	expectCodes(c, "zstd in version 6 and acks=2", tooOld, kerr.UnsupportedCompressionType)

	commit := wire.Producer{TxnID: txn, ID: valid.ProducerID, Epoch: -1}.Commit(5, wire.Outsider("g"), topic.Name, topic.ID, 0, 0)
	c.CallCoordinator(&kmsg.OffsetFetchRequest{Version: 7, Group: "g"})
	expectCodes(c, "offsets in epoch -1", commit, kerr.InvalidProducerEpoch)
}

// edgeProduce returns a request with a batch of one record for each of the topic's first partitions.
func edgeProduce(c *script.Client, topic *client.Topic, version int16, txn *string, batches ...client.BatchSpec) *kmsg.ProduceRequest {
	req := &kmsg.ProduceRequest{Version: version, TransactionID: txn, Acks: -1, TimeoutMillis: 30_000}
	for i, spec := range batches {
		wire.AddProduce(req, topic.Name, topic.ID, int32(i), script.Batch(c.T.UnixMilli(), spec, 1, 50, 0))
	}
	return req
}
