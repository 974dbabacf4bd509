package protocol

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// sequences checks the wrap-around of sequence numbers, and the first sequence of a new producer epoch.
func sequences(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"message.timestamp.type", "LogAppendTime"})
		var id int64
		at := int64(0)
		send := func(c *script.Client, epoch int16, seq int32) client.Produced {
			batch := script.Batch(c.T.UnixMilli(), client.BatchSpec{ProducerID: id, ProducerEpoch: epoch, BaseSequence: seq}, 2, 100, int(at))
			return c.Produce(topic, 0, -1, batch)
		}
		next := func(c *script.Client, epoch int16, seq int32, what string) int64 {
			a := send(c, epoch, seq)
			s.Must(a.Code == 0 && a.Base == at, checker.SequencesContiguous, "%s got %s at %d, expected offset %d", what, client.CodeName(a.Code), a.Base, at)
			at += 2
			return a.LogAppendTime
		}
		s.Client("produce past the largest sequence", func(c *script.Client) {

			id = c.ProducerID()
			next(c, 0, math.MaxInt32-3, "a first sequence that is not 0")
			stamp := next(c, 0, math.MaxInt32-1, "the largest sequence")
			next(c, 0, 0, "the sequence after the largest")
			next(c, 0, 2, "the one after it")
			c.Sleep(50 * time.Millisecond)
			a := send(c, 0, math.MaxInt32-1)
			s.Must(a.Code == 0 && a.Base == 2, checker.ProducerStateMatchesLog, "the retry of the largest sequence got %s at offset %d, want offset 2",
				client.CodeName(a.Code), a.Base)
			s.Must(a.LogAppendTime == stamp, checker.ProducerStateMatchesLog, "a retry gets the log append time %d, but the original got %d",
				a.LogAppendTime, stamp)
		})
		s.Client("the next epoch", func(c *script.Client) {
			s.ExpectCode(send(c, 1, 4).Code, kerr.OutOfOrderSequenceNumber, "a new epoch that continues the old epoch's sequence")
			next(c, 1, 0, "a new epoch")
			next(c, 1, 2, "its second batch")
			next(c, 1, 4, "its third batch, with sequences that the old epoch did not use")
			s.ExpectCode(send(c, 0, 4).Code, kerr.InvalidProducerEpoch, "the old epoch")
		})
		s.RestartBroker()
		s.Client("after a restart", func(c *script.Client) {
			a := send(c, 1, 4)
			s.Must(a.Code == 0 && a.Base == 12, checker.ProducerStateMatchesLog,
				"after a restart, the retry of the last sequence got %s at offset %d, want offset 12", client.CodeName(a.Code), a.Base)
			next(c, 1, 6, "the next batch")
		})
		s.StopAndCheckLogs()
	})
}

// producerIDs checks that producer ids are unique across several blocks.
func producerIDs(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		s.Client("request more than two blocks of producer ids", func(c *script.Client) {
			given := make(map[int64]int)
			for i := range 2100 {
				id := c.ProducerID()
				before, again := given[id]
				s.Must(!again, checker.MetadataMatchesLog, "producer %d gets the id %d, which producer %d already has", i, id, before)
				given[id] = i
			}
		})
	})
}

func timestamps(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1)
		stamped := s.Topic("stamped", 1, [2]string{"message.timestamp.type", "LogAppendTime"})
		bounded := s.Topic("bounded", 1, [2]string{"message.timestamp.before.max.ms", "60000"})
		s.Client("produce", func(c *script.Client) {
			const hour = int64(time.Hour / time.Millisecond)
			send := func(topic *client.Topic, shift int64, want *kerr.Error) client.Produced {
				a := c.Produce(topic, 0, -1, script.Batch(c.T.UnixMilli()+shift, client.NoProducer, 2, 10, 0))
				s.ExpectCode(a.Code, want, "produce")
				return a
			}
			send(topic, -8*24*hour, nil)
			a := send(topic, 2*hour, kerr.InvalidTimestamp)
			listed := len(a.Records) == 2 && a.Records[0].RelativeOffset == 0
			s.Must(listed, checker.KafkaErrorCodes, "INVALID_TIMESTAMP lists the records %v, want both records of the batch", a.Records)
			send(topic, hour/2, nil)
			send(bounded, -2*60_000, kerr.InvalidTimestamp)
			before := c.T.UnixMilli()
			a = send(stamped, -8*24*hour, nil)
			duringRequest := a.LogAppendTime >= before && a.LogAppendTime <= c.T.UnixMilli()
			s.Must(duringRequest, checker.AppendTimeStamped, "LogAppendTime is %d, want a time during the request, which ended at %d",
				a.LogAppendTime, c.T.UnixMilli())
			got := c.Fetch(stamped, 0)
			s.Must(len(got.Batches) == 1, checker.AppendTimeStamped, "%d batches", len(got.Batches))
			hasAppendTime := got.Batches[0].LogAppendTime() && got.Batches[0].MaxTs == a.LogAppendTime
			s.Must(hasAppendTime, checker.AppendTimeStamped, "the stored batch lacks the response's LogAppendTime; its timestamp is %d",
				got.Batches[0].MaxTs)
			send(stamped, 2*hour, nil) // LogAppendTime replaces the timestamp without validating it
		})
	})
}

func idempotence(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"internal.segment.bytes", "1200"})
		var id int64
		var epoch int16
		send := func(c *script.Client, seq int32) client.Produced {
			spec := client.BatchSpec{ProducerID: id, ProducerEpoch: epoch, BaseSequence: seq}
			return c.Produce(topic, 0, -1, script.Batch(1_700_000_000_000, spec, 2, 100, int(seq)))
		}
		s.Client("eight batches, then the last five again", func(c *script.Client) {

			id = c.ProducerID()
			for seq := int32(0); seq < 16; seq += 2 {
				s.Must(send(c, seq).Base == int64(seq), checker.ProducerStateMatchesLog, "sequence %d did not get the offset of the same number", seq)
			}
			for seq := int32(6); seq < 16; seq += 2 {
				a := send(c, seq)
				s.Must(a.Code == 0 && a.Base == int64(seq), checker.ProducerStateMatchesLog,
					"the retry of sequence %d got %s at offset %d, want its original offset", seq, client.CodeName(a.Code), a.Base)
			}
			s.ExpectCode(send(c, 18).Code, kerr.OutOfOrderSequenceNumber, "a gap")
		})
		for _, power := range []bool{false, true} {
			if power {
				s.RestartBroker() // a clean shutdown syncs everything, so the power loss below loses no records
			}
			s.CrashAndRestart(power)
			s.Client("the last batch again, then a gap, then the next", func(c *script.Client) {
				next := int32(16)
				if power {
					next = 18
				}
				a := send(c, next-2)
				s.Must(a.Code == 0 && a.Base == int64(next-2), checker.ProducerStateMatchesLog,
					"after a crash, the retry of sequence %d got %s at offset %d, want its original offset", next-2, client.CodeName(a.Code), a.Base)
				s.ExpectCode(send(c, next+2).Code, kerr.OutOfOrderSequenceNumber, "a gap after a crash")
				a = send(c, next)
				s.Must(a.Code == 0 && a.Base == int64(next), checker.ProducerStateMatchesLog, "after a crash, the next sequence %d got %s at offset %d",
					next, client.CodeName(a.Code), a.Base)
			})
		}
		s.Client("old epochs", func(c *script.Client) {
			epoch++
			s.Must(send(c, 0).Code == 0, checker.EpochsMonotonic, "a new producer epoch is refused at sequence 0")
			epoch--
			s.ExpectCode(send(c, 20).Code, kerr.InvalidProducerEpoch, "an old epoch")
		})
		s.StopAndCheckLogs()
	})
}
