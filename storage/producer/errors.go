package producer

import "errors"

// Errors for rejected appends, each with its Kafka error code.
var (
	// ErrOutOfOrder means a sequence gap, or a retry of a batch that is no longer known
	// (OUT_OF_ORDER_SEQUENCE_NUMBER).
	ErrOutOfOrder = errors.New("producer: out of order sequence number")
	// ErrDuplicate means a duplicate of a batch so old that its offsets are forgotten (DUPLICATE_SEQUENCE_NUMBER).
	// Clients treat it as an acknowledgement.
	ErrDuplicate = errors.New("producer: duplicate sequence number")
	// ErrUnconfirmed means that the log does not know the batch that precedes this one in sequence, so the two may
	// have arrived out of order. The client should retry. The code is NOT_ENOUGH_REPLICAS, because that code makes
	// all clients resend the batch unchanged.
	ErrUnconfirmed = errors.New("producer: unconfirmed first sequence")
	// ErrEpoch: an epoch below the last seen one (INVALID_PRODUCER_EPOCH).
	ErrEpoch = errors.New("producer: invalid producer epoch")
	// ErrCoordinatorFenced: a marker from a coordinator that has been replaced
	// (TRANSACTION_COORDINATOR_FENCED).
	ErrCoordinatorFenced = errors.New("producer: transaction coordinator fenced")
	// ErrTxnState: a non-transactional batch from a producer that has an open transaction (INVALID_TXN_STATE).
	ErrTxnState = errors.New("producer: invalid transaction state")
	// ErrSnapshot: a snapshot file that is damaged or of an unknown version.
	ErrSnapshot = errors.New("producer: corrupt snapshot")
)
