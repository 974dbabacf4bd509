package config

// transactionDefs are the broker settings of transactions and idempotent producers.
func transactionDefs() []*Def {
	return []*Def{
		def("add.partitions.to.txn.retry.backoff.max.ms", Int, "100",
			"How long a request waits for its producer's previous transaction to complete, in milliseconds. "+
				"Unless this is set, the wait lasts until at least 3 s after that transaction's commit or abort.").
			atLeast(0),
		def("add.partitions.to.txn.retry.backoff.ms", Int, "20", "").
			atLeast(1).noEffect("a waiting request continues as soon as the previous transaction completes"),
		def("producer.id.expiration.check.interval.ms", Int, "600000", "How often idle producers are looked for, in milliseconds.").atLeast(1).internal(),
		def("producer.id.expiration.ms", Int, "86400000", "How long an idle producer's state is kept, in milliseconds.").atLeast(1).dynamic(ClusterWide),
		def("producer.state.max.entries", Long, "0",
			"How many producers a broker remembers, counted once for each replica. New ones are throttled near this limit. "+
				"0 allows one for each KiB of the memory limit, or 8388608 without such a limit.").
			atLeast(0).dynamic(ClusterWide).internal(),
		def("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", "").atLeast(1).noEffect("each transaction has its own timer"),
		def("transaction.max.timeout.ms", Int, "900000", "The longest transaction time-out, in milliseconds.").atLeast(1),
		def("transaction.partition.verification.enable", Boolean, "true",
			"Whether leaders verify that a partition was added to a version 1 transaction before they write to it.").
			dynamic(ClusterWide),
		def("transaction.remove.expired.transaction.cleanup.interval.ms", Int, "3600000", "").atLeast(1).noEffect("each transactional id has its own timer"),
		def("transaction.state.log.load.buffer.size", Int, "5242880", "").atLeast(1).noEffect(jvmTuning),
		def("transaction.state.log.min.isr", Int, "2", "The min.insync.replicas that __transaction_state is created with.").atLeast(1),
		def("transaction.state.log.num.partitions", Int, "50", "How many partitions __transaction_state is created with.").atLeast(1),
		def("transaction.state.log.replication.factor", Short, "3", "The replication factor __transaction_state is created with.").atLeast(1),
		def("transaction.state.log.segment.bytes", Int, "104857600", "The segment size of __transaction_state.").atLeast(1),
		def("transaction.two.phase.commit.enable", Boolean, "false", "").refused("two-phase commit is not supported"),
		def("transactional.id.expiration.ms", Int, "604800000", "How long an unused transactional id is kept, in milliseconds.").atLeast(1),
	}
}
