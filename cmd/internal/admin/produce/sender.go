package produce

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"seedlog/cmd/internal/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	batchMaxBytes   = 1 << 20
	requestMaxBytes = 100 << 20 // the default of socket.request.max.bytes
	// recordOverhead is the most bytes that a batch of one record needs in addition to that record's key and
	// value.
	recordOverhead = 128
	headerOverhead = 10
)

// sender writes records in batches that fit their topic's max.message.bytes. franz-go refuses any record above
// its batch size limit. A second client, in the field `single`, therefore sends such records one at a time and
// lets the broker decide whether they fit.
type sender struct {
	batched, single *kgo.Client
	admin           *kadm.Client
	rules           sync.Map // topic name to *topicRules
}

// topicRules is what a topic's settings demand of its records.
type topicRules struct {
	topic    string
	maxBytes int // max.message.bytes
	expiry   *expiry
}

func newSender(ctx context.Context, f *cli.ClientFlags, topic string, opts []kgo.Opt) (_ *sender, err error) {
	s := &sender{}
	batchBytes := func(topic string) int32 {
		if rules, ok := s.rules.Load(topic); ok {
			return int32(min(rules.(*topicRules).maxBytes, batchMaxBytes))
		}
		return batchMaxBytes
	}
	if s.batched, err = f.Client(append(opts, kgo.ProducerBatchMaxBytesFn(batchBytes), kgo.MaxBufferedBytes(64<<20))...); err != nil {
		return nil, err
	}
	s.admin = kadm.NewClient(s.batched)
	if err = s.batched.Ping(ctx); err == nil { // fail now if no broker is reachable, because records would otherwise wait silently
		most := int32(min(max(s.rulesOf(ctx, topic).maxBytes+batchMaxBytes, requestMaxBytes), cli.ClientMaxBytes))
		s.single, err = f.Client(append(opts, kgo.ProducerBatchMaxBytes(most), kgo.BrokerMaxWriteBytes(most), kgo.ProducerLinger(0))...)
	}
	if err != nil {
		s.batched.Close()
		return nil, err
	}
	return s, nil
}

func (s *sender) close() {
	s.batched.Close()
	s.single.Close()
}

// rulesOf reads a topic's settings, or the broker's defaults if the topic does not exist yet. If the user is not authorized
// to read either, records may have Kafka's default size, and never expire.
func (s *sender) rulesOf(ctx context.Context, topic string) *topicRules {
	if rules, ok := s.rules.Load(topic); ok {
		return rules.(*topicRules)
	}
	described, _ := s.admin.DescribeTopicConfigs(ctx, topic)
	// The broker's retention says nothing about a topic that exists, and whose settings are merely hidden.
	retentionKnown := len(described) > 0 && (described[0].Err == nil || errors.Is(described[0].Err, kerr.UnknownTopicOrPartition))
	if len(described) == 0 || described[0].Err != nil {
		if m, err := s.admin.BrokerMetadata(ctx); err == nil && len(m.Brokers) > 0 {
			described, _ = s.admin.DescribeBrokerConfigs(ctx, m.Brokers[0].NodeID)
		}
	}
	rules := &topicRules{topic: topic, maxBytes: batchMaxBytes, expiry: newExpiry(nil)}
	for _, resource := range described {
		if retentionKnown {
			rules.expiry = newExpiry(resource.Configs)
		}
		for _, c := range resource.Configs {
			if n, err := strconv.Atoi(c.MaybeValue()); err == nil && (c.Key == "max.message.bytes" || c.Key == "message.max.bytes") {
				rules.maxBytes = n
			}
		}
	}
	s.rules.Store(topic, rules)
	return rules
}

// send produces r, keeping it in order with the records of earlier calls. limit is the topic's max.message.bytes.
// It passes the result to the callback `done`.
func (s *sender) send(ctx context.Context, r *kgo.Record, limit int, done func(*kgo.Record, error)) {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + headerOverhead
	}
	if size+recordOverhead <= min(limit, batchMaxBytes) {
		s.batched.Produce(ctx, r, done)
		return
	}
	err := s.batched.Flush(ctx)
	if err == nil {
		err = s.single.ProduceSync(ctx, r).FirstErr()
	}
	if errors.Is(err, kerr.MessageTooLarge) {
		err = fmt.Errorf("MESSAGE_TOO_LARGE: a record of %d bytes and its batch header exceed max.message.bytes of %s (%d)", size, r.Topic, limit)
	}
	done(r, err)
}
