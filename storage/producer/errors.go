package producer

import "errors"

// Errors for rejected appends, each with its Kafka error code.
var (
	// ErrOutOfOrder means a sequence gap, or a retry of a batch that is no longer known
	// (OUT_OF_ORDER_SEQUENCE_NUMBER).
	ErrOutOfOrder = errors.New("producer: out of order sequence number")
	// ErrDuplicate means that a batch has the sequences of one that is too old to be remembered. Clients never get
	// this error, because they take DUPLICATE_SEQUENCE_NUMBER for an acknowledgement; see [State.Check].
	ErrDuplicate = errors.New("producer: duplicate sequence number")
	// ErrUnconfirmed means that the log lacks the batch that precedes this one in sequence, and that the client is
	// about to retry that batch. The code is NOT_ENOUGH_REPLICAS, which all clients retry.
	ErrUnconfirmed = errors.New("producer: unconfirmed first sequence")
	// ErrEpoch means that the producer epoch is below the last one seen for that producer
	// (INVALID_PRODUCER_EPOCH).
	ErrEpoch = errors.New("producer: invalid producer epoch")
	// ErrCoordinatorFenced means that a transaction marker comes from a coordinator that has been replaced
	// (TRANSACTION_COORDINATOR_FENCED).
	ErrCoordinatorFenced = errors.New("producer: transaction coordinator fenced")
	// ErrTxnState means that a producer with an open transaction sent a non-transactional batch
	// (INVALID_TXN_STATE).
	ErrTxnState = errors.New("producer: invalid transaction state")
	// ErrSnapshot means that a producer snapshot is damaged or has an unknown version.
	ErrSnapshot = errors.New("producer: corrupt snapshot")
)
