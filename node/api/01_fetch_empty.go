package api

// This file handles a consumer's read that finds only the empty batch at the end of a partition. Compaction, a repair and a
// restore can leave such an end. The batch moves the consumer's position to the end offset, which Kafka Streams, Kafka
// Connect and kcat wait for (KAFKA-17076). Kafka sends it at once, but two libraries do not get past it:
//
//   - KafkaJS keeps its position, and would fetch again without a pause.
//   - kafka-go goes back to offset 1, and would deliver the partition's records without end.
//
// Neither library has Fetch version 12, so later versions get what Kafka sends. For the earlier ones, the batch does not end
// the wait. It goes out with the records of other partitions, or when max_wait_ms has passed, and never to kafka-go. A new
// record ends the wait as usual.
//
// The offset gap of a restore ends in a marker instead. Every client gets past that, so it is sent at once. Only kafka-go does
// not get it, because kafka-go would hand it to the application as a record.

import (
	"time"

	"seedlog/clock"
	"seedlog/node/api/internal/fetchsession"
	"seedlog/node/api/internal/wire"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// emptyEnds has the partitions in which a connection's consumer may be waiting before offsets without records.
type emptyEnds map[replica.Key]emptyEnd

// emptyEnd is the offsets [from, to) between a consumer's position and the end of its partition.
type emptyEnd struct{ from, to int64 }

// waitsBehind reports whether a result is only an empty batch, or a gap's marker, that must not end the wait.
func (op *fetchOp) waitsBehind(result *wire.FetchResult) bool {
	isMarker := result.Data.Size > record.HeaderSize // an empty batch is only a header
	return result.Data.NoRecords && (op.mayBeKafkaGo || (op.Version < 12 && !isMarker))
}

// isLikeKafkaGo reports whether a request is like those of kafka-go's Reader. Other clients that use version 10 do need the last
// batch. Of those, the Java clients have a session or ask for one, and Sarama has a lower size limit for the partition than for
// the response.
func isLikeKafkaGo(r *wire.FetchRequest) bool {
	return r.Version == 10 && r.SessionEpoch == -1 && len(r.Parts) == 1 && r.Parts[0].MaxBytes == r.MaxBytes
}

// handleEmptyEnd follows each successful read. It notes where the consumer waits, and withholds the batch from kafka-go.
func (op *fetchOp) handleEmptyEnd(target *fetchsession.Target, result *wire.FetchResult) {
	ends := op.caller.emptyEnds
	if !op.waitsBehind(result) {
		if len(ends) > 0 && ends[target.Replica.Key()].from != target.Request.Offset {
			delete(ends, target.Replica.Key())
		}
		return
	}

	if ends == nil {
		op.caller.emptyEnds = emptyEnds{}
	}
	op.caller.emptyEnds[target.Replica.Key()] = emptyEnd{target.Request.Offset, target.End}
	if op.mayBeKafkaGo {
		result.Data.Release()
		result.Data.Aborted = result.Data.Aborted[:0]
	}
}

// skipExpiredEmptyEnd follows a read that was out of range. If only the offsets without records before which the consumer was
// waiting have been deleted, it moves the read to the log start, and returns true. Retention keeps such offsets only if they have
// local segments of their own, and DeleteRecords never keeps them.
//
// That consumer has missed nothing. After OFFSET_OUT_OF_RANGE, KafkaJS would jump over any new record, and kafka-go would repeat
// its request for as long as its connection lasts.
func (op *fetchOp) skipExpiredEmptyEnd(target *fetchsession.Target, result *wire.FetchResult) bool {
	end, waited := op.caller.emptyEnds[target.Replica.Key()]
	start := result.Data.LogStartOffset
	if !waited || end.from != target.Request.Offset || start <= target.From || start > end.to {
		return false
	}
	target.From = start
	return true
}

// outlastClient extends the deadline for kafka-go while it waits before an empty end. There, kafka-go accepts a response
// without batches only once its own wait has passed, and otherwise logs an error and connects again. It rounds that wait down
// to milliseconds for the request, and its clock may run a little slower than the broker's.
func (op *fetchOp) outlastClient(deadline clock.Instant) clock.Instant {
	if len(op.caller.emptyEnds) == 0 || !op.mayBeKafkaGo {
		return deadline
	}
	return deadline.Add(time.Millisecond + millis(op.waitMs())/1000)
}
