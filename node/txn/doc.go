// Package txn is the transaction coordinator's state machine: the transactional ids of one
// partition of __transaction_state. It is pure. Package coord appends its records, runs its timers
// and sends its markers.
//
//	        Add            End, timeout, Init                  all markers written
//	Empty ──────> Ongoing ───────────────────> PrepareCommit ─────────────────────> CompleteCommit
//	  ^              ^                         PrepareAbort                         CompleteAbort
//	  │              └──────────────────────────────── Add ─────────────────────────────┤
//	  └─────────────────────────────────────────────── Init ────────────────────────────┘
//
// Each transition is one record with the whole state of the id, in Kafka's schema, so a compacted
// log loads to the same state. Replay applies records both at load and after an append. A refused
// append therefore changes nothing.
//
// In version 2 of the protocol (KIP-890) ending a transaction bumps the producer epoch, which
// fences delayed requests of that transaction. In version 1 only Init and a timeout bump it.
//
// A command that arrives while markers are being written waits for them, up to
// Config.PrepareWaitMs, before it is refused with CONCURRENT_TRANSACTIONS. This saves a producer
// the back-off between two transactions.
package txn
