package main

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

// shareRound is a new share group that consumes partition 0 from its start.
type shareRound struct {
	group    string
	topic    [16]byte
	records  int64
	accepted atomic.Int64
	atEnd    atomic.Bool  // the last record has been delivered
	lastAt   atomic.Int64 // when the last acceptance was confirmed
}

// share runs the "share" workload, and counts the records that the broker has confirmed as accepted. The
// measurement ends early if the group reaches the log end.
func share(o *options) result {
	round := o.newShareRound()
	var firstAt atomic.Int64
	r := o.eachConnection(func(cl *kgo.Client, i int) (worker, error) {
		c, err := o.dialLeader(cl, 0)
		return func(end time.Time) tally {
			firstAt.CompareAndSwap(0, time.Now().UnixNano())
			return round.consume(c, fmt.Sprint("member-", i), end)
		}, err
	})
	r.Operations = round.accepted.Load()
	r.Seconds = time.Duration(round.lastAt.Load() - firstAt.Load()).Seconds()
	return r
}

func (o *options) newShareRound() *shareRound {
	cl := o.client()
	defer cl.Close()
	end, _ := must(kadm.NewClient(cl).ListEndOffsets(o.ctx, o.topic)).Lookup(o.topic, 0)
	round := &shareRound{group: fmt.Sprint("load-", time.Now().UnixNano()), records: end.Offset}
	retry(func() error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: round.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: o.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
		}}).RequestWith(o.ctx, cl)
		if err != nil {
			return err
		} else if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		round.topic = resp.Topics[0].TopicID
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return round
}

// consume runs one group member. Each ShareFetch request acknowledges the records of the previous response as
// accepted. The fetch limits are the defaults of Kafka's Java client.
func (s *shareRound) consume(c *wire.Conn, member string, end time.Time) (t tally) {
	defer c.Close()
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &s.group, MemberID: &member, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	acks := &req.Topics[0].Partitions[0].AcknowledgementBatches
	accept := []int8{int8(kgo.AckAccept)}
	resp := kmsg.ShareFetchResponse{Version: req.Version}
	held := int64(0)
	for start := time.Now(); start.Before(end) && !s.atEnd.Load(); start = time.Now() {
		must(c.Write(c.Frame(req)))
		gen.Fatal(c.Receive(&resp))
		gen.Fatal(kerr.ErrorForCode(resp.ErrorCode))
		req.ShareSessionEpoch++
		if len(resp.Topics) == 0 {
			continue
		}
		got := &resp.Topics[0].Partitions[0]
		gen.Fatal(kerr.ErrorForCode(got.ErrorCode))
		gen.Fatal(kerr.ErrorForCode(got.AcknowledgeErrorCode))
		// Do not count a final empty response, whose long wait would distort the rate.
		if len(got.AcquiredRecords) > 0 || (!s.atEnd.Load() && time.Now().Before(end)) {
			s.accepted.Add(held)
			s.lastAt.Store(time.Now().UnixNano())
		}
		held = 0
		*acks = (*acks)[:0]
		for _, a := range got.AcquiredRecords {
			*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: accept,
			})
			held += a.LastOffset - a.FirstOffset + 1
			if a.LastOffset+1 == s.records {
				s.atEnd.Store(true)
			}
		}
		t.bytes += int64(len(got.Records))
		t.latencies = append(t.latencies, time.Since(start))
	}
	return t
}
