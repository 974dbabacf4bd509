package protocol

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/net"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

func errorCodes(r *harness.Run) {
	r.Set("group.min.session.timeout.ms", "6000")
	r.Set("auto.create.topics.enable", "false")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"max.message.bytes", "1000"})
		s.Fill(topic, 3)
		compacted := s.Topic("compacted", 1, [2]string{"cleanup.policy", "compact"})
		s.Client("each code", func(c *script.Client) {
			produceCodes(c, topic, compacted)
			fetchCodes(c, topic)
			c.Expect(wire.DeleteRecords(2, 5*time.Second, topic.Name, 0, 9), kerr.OffsetOutOfRange, "delete records above the high watermark 8")
			c.Expect(wire.DeleteRecords(2, 5*time.Second, topic.Name, 0, -2), kerr.OffsetOutOfRange, "delete records below -2")
			c.Expect(wire.DeleteRecords(2, 5*time.Second, compacted.Name, 0, -1), kerr.PolicyViolation, "delete records of a compacted topic")
			groupCodes(c)
			m := wire.Metadata(12, "typo")
			m.AllowAutoTopicCreation = true
			c.Expect(m, kerr.UnknownTopicOrPartition, "Metadata for a topic that may not be created automatically")
		})
		s.Client("a wrong CRC under acks=0", func(c *script.Client) {
			b := c.Batch(2, 50, 0)
			b[70] ^= 0xff
			c.Post(client.ProduceRequest(topic, 0, 9, 0, b))
			_, err := c.Try(kmsg.NewPtrApiVersionsRequest())
			s.Must(err != nil && !errors.Is(err, net.ErrTimeout), checker.KafkaErrorCodes, "the connection stays open after an error under acks=0: %v", err)
		})
	})
}

func produceCodes(c *script.Client, topic, compacted *client.Topic) {
	send := func(topic *client.Topic, version, acks int16, b []byte, want *kerr.Error, what string) {
		c.Expect(c.ProduceRequest(topic, 0, version, acks, b), want, what)
	}
	now := c.T.UnixMilli()
	fine := func() []byte { return script.Batch(now, client.NoProducer, 2, 50, 0) }
	// The limit is 1000 bytes. A batch has a 61-byte header, and a record below 8 KiB has 9 bytes of overhead.
	over := script.Batch(now, client.NoProducer, 1, 1001-61-9, 0)
	c.Must(len(over) == 1001, checker.StepsSucceed, "a batch has %d bytes, not 1001", len(over))
	send(topic, 9, -1, over, kerr.MessageTooLarge, "a batch one byte above max.message.bytes")
	b := fine()
	b[70] ^= 0xff
	send(topic, 9, -1, b, kerr.CorruptMessage, "a wrong CRC")
	b = fine()
	b[60]++ // raise the header's record count above the real one
	client.Seal(b)
	send(topic, 9, -1, b, kerr.InvalidRecord, "a wrong record count")
	send(topic, 9, -1, append(fine(), fine()...), kerr.InvalidRecord, "two batches")
	control := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, Attributes: 0x20}, []client.Record{{Timestamp: now}})
	send(topic, 9, -1, control, kerr.InvalidRecord, "a control batch")
	spec := client.NoProducer
	spec.Codec = client.Zstd
	send(topic, 6, -1, script.Batch(now, spec, 2, 50, 0), kerr.UnsupportedCompressionType, "zstd below version 7")
	for range 30 { // each batch reserves 10 MiB of the broker's 256 MiB of decompression memory, so 30 batches reveal a leak
		b = script.Batch(now, spec, 2, 50, 0)
		b[60]++
		client.Seal(b)
		a, err := c.Plain.Produce(c.T, topic, 0, 9, -1, b)
		c.Must(err == nil, checker.TimelyResponses, "a compressed batch gets no memory, because refused batches still hold it: %v", err)
		c.ExpectCode(a.Code, kerr.InvalidRecord, "a wrong record count in a compressed batch")
	}
	send(topic, 7, -1, script.Batch(now, spec, 2, 50, 0), nil, "zstd in version 7")
	send(topic, 9, 2, fine(), kerr.InvalidRequiredAcks, "acks=2")
	send(compacted, 9, -1, fine(), kerr.InvalidRecord, "a record without key for a compacted topic")
	send(&client.Topic{Name: "nosuch"}, 9, -1, fine(), kerr.UnknownTopicOrPartition, "an unknown topic")
	send(&client.Topic{ID: [16]byte{9}}, 13, -1, fine(), kerr.UnknownTopicID, "an unknown topic id")
}

func fetchCodes(c *script.Client, topic *client.Topic) {
	get := func(topic *client.Topic, version int16, offset int64, epoch int32, want *kerr.Error, what string) {
		req, part := c.FetchRequest(topic, 0, offset, 0)
		req.Version = version
		part.CurrentLeaderEpoch = epoch
		c.ExpectCode(c.FetchWith(req).ErrorCode, want, what)
	}
	end := int64(8) // six records from Fill, and two from the zstd batch
	get(topic, 11, end, -1, nil, "fetch at the end")
	get(topic, 11, end+1, -1, kerr.OffsetOutOfRange, "fetch above the end")
	get(topic, 11, -5, -1, kerr.OffsetOutOfRange, "fetch below the start")
	get(topic, 12, 0, 0, nil, "fetch in the current epoch")
	get(topic, 12, 0, 7, kerr.UnknownLeaderEpoch, "fetch in a future epoch")
	get(&client.Topic{ID: [16]byte{9}}, 13, 0, -1, kerr.UnknownTopicID, "fetch of an unknown topic id")
	get(&client.Topic{Name: "nosuch"}, 11, 0, -1, kerr.UnknownTopicOrPartition, "fetch of an unknown topic")
}

func groupCodes(c *script.Client) {
	find := wire.FindCoordinator(3, 0, "g")
	for range 50 {
		code := c.Code(find)
		if code == 0 {
			break
		}
		c.ExpectCode(code, kerr.CoordinatorNotAvailable, "a coordinator whose topic is being created")
		c.Sleep(100 * time.Millisecond)
	}
	join := wire.Member{Group: "g"}.Join(5, 0, 10*time.Millisecond, nil, "range")
	for _, bad := range []struct {
		session int32
		member  string
		want    *kerr.Error
		what    string
	}{
		{10, "", kerr.InvalidSessionTimeout, "a session timeout below the minimum"},
		{10_000, "nobody", kerr.UnknownMemberID, "an unknown member"},
		{10_000, "", kerr.MemberIDRequired, "a member without an id"},
	} {
		join.SessionTimeoutMillis = bad.session
		join.MemberID = bad.member
		c.ExpectCode(c.CallCoordinator(join).ErrorCode, bad.want, bad.what)
	}
	find.CoordinatorKey = "tx"
	find.CoordinatorType = 1
	c.Must(c.Code(find) != 0, checker.KafkaErrorCodes, "a transaction coordinator is found, though one broker cannot hold three replicas of its log")
}
