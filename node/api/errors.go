package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/control"
	"seedlog/node/partition"
	"seedlog/node/replica"
	"seedlog/node/tiering"
	"seedlog/storage"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// codes maps the node's errors to Kafka's error codes. The first matching entry is used.
var codes = []struct {
	is   error
	code int16
}{
	// These come first, because the error of a controller that has failed wraps that of its storage.
	{control.ErrDenied, kerr.ClusterAuthorizationFailed.Code},
	{control.ErrUnsupported, kerr.UnsupportedVersion.Code},
	{control.ErrEnvelope, kerr.UnknownServerError.Code},
	{control.ErrNotController, kerr.NotController.Code},
	{control.ErrTimeout, kerr.RequestTimedOut.Code},
	{control.ErrUnsettled, kerr.RequestTimedOut.Code},
	{control.ErrStopping, kerr.NotController.Code},

	{storage.ErrCorrupt, kerr.KafkaStorageError.Code}, // must precede the next ones, because it may wrap an error of package record, which has another code

	{record.ErrTooLarge, kerr.MessageTooLarge.Code},
	{record.ErrCodec, kerr.UnsupportedCompressionType.Code},
	{record.ErrInvalidTimestamp, kerr.InvalidTimestamp.Code},
	{record.ErrCorrupt, kerr.CorruptMessage.Code},
	{record.ErrInvalid, kerr.InvalidRecord.Code},
	{record.ErrMagic, kerr.InvalidRecord.Code},
	{record.ErrShort, kerr.InvalidRecord.Code},

	{producer.ErrOutOfOrder, kerr.OutOfOrderSequenceNumber.Code},
	{producer.ErrUnconfirmed, kerr.NotEnoughReplicas.Code},
	{producer.ErrEpoch, kerr.InvalidProducerEpoch.Code},
	{producer.ErrTxnState, kerr.InvalidTxnState.Code},

	{partition.ErrFencedLeaderEpoch, kerr.FencedLeaderEpoch.Code},
	{partition.ErrUnknownLeaderEpoch, kerr.UnknownLeaderEpoch.Code},
	{partition.ErrNotEnoughReplicas, kerr.NotEnoughReplicas.Code},
	{replica.ErrNotLeader, kerr.NotLeaderForPartition.Code},
	{replica.ErrMirror, kerr.PolicyViolation.Code},
	{replica.ErrUnknownReplica, kerr.UnknownLeaderEpoch.Code},
	{replica.ErrUnknownPartition, kerr.UnknownTopicOrPartition.Code},

	{errUnknownEpoch, kerr.OffsetOutOfRange.Code},
	{errOffsetNotAvailable, kerr.OffsetNotAvailable.Code},
	{errStaleReplica, kerr.NotLeaderForPartition.Code},
	{storage.ErrOffsetOutOfRange, kerr.OffsetOutOfRange.Code},
	{storage.ErrNotLocal, kerr.OffsetMovedToTieredStorage.Code},
	{tiering.ErrPending, kerr.RequestTimedOut.Code},
	{storage.ErrBatchTooLarge, kerr.RecordListTooLarge.Code},
	{storage.ErrEpoch, kerr.NotLeaderForPartition.Code},
	{storage.ErrClosed, kerr.NotLeaderForPartition.Code},
	{storage.ErrOffline, kerr.KafkaStorageError.Code},
	{errStopping, kerr.NotLeaderForPartition.Code},
}

// errorCode returns the Kafka error code for err. An unlisted error can only come from a disk call, so it maps
// to KAFKA_STORAGE_ERROR.
func errorCode(err error) int16 {
	if err == nil {
		return 0
	}
	for _, c := range codes {
		if errors.Is(err, c.is) {
			return c.code
		}
	}
	return kerr.KafkaStorageError.Code
}
