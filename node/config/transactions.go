package config

// markersDueMs allows for round trips of more than half a second. It is below the timeout of requests between brokers.
const markersDueMs = 3000

// Transactions holds the settings of the transaction coordinator.
type Transactions struct {
	TxnTopicPartitions   int32
	TxnTopicReplication  int16
	TxnTopicMinISR       int32
	TxnTopicSegmentBytes int32
	TxnIDExpirationMs    int64
	// TxnPrepareWaitMs is how long a producer's request waits for the coordinator to finish writing the markers of
	// that producer's previous transaction.
	TxnPrepareWaitMs int64
	// TxnMarkersDueMs extends that wait until this long after the previous transaction's commit or abort. It is 0 if
	// the user has set the wait.
	TxnMarkersDueMs int64
	// TxnVerification makes a leader check with the coordinator that a partition was added to the transaction
	// before it accepts writes. It applies to version 1 of the transaction protocol (KIP-890).
	TxnVerification bool
}

func (c *Config) resolveTransactions() {
	c.TransactionMaxTimeoutMs = int32(c.num("transaction.max.timeout.ms"))
	c.TxnTopicPartitions = int32(c.num("transaction.state.log.num.partitions"))
	c.TxnTopicReplication = int16(c.num("transaction.state.log.replication.factor"))
	c.TxnTopicMinISR = int32(c.num("transaction.state.log.min.isr"))
	c.TxnTopicSegmentBytes = int32(c.num("transaction.state.log.segment.bytes"))
	c.TxnIDExpirationMs = c.num("transactional.id.expiration.ms")
	c.TxnPrepareWaitMs = c.num("add.partitions.to.txn.retry.backoff.max.ms")
	if !c.IsSet("add.partitions.to.txn.retry.backoff.max.ms") {
		c.TxnMarkersDueMs = markersDueMs
	}
	c.TxnVerification = c.flag("transaction.partition.verification.enable")
}
