// Package coord hosts the group coordinator (node/group, on __consumer_offsets), the transaction coordinator
// (node/txn, on __transaction_state) and the share coordinator (node/internal/share/sharestate, on
// __share_group_state). All run on one generic host, with a shard for each partition that this broker leads
// and one task for each shard.
//
// Each shard has a core, which is the coordinator's state machine, and a mailbox, which queues its requests.
// The host owns the mailbox, loading, appending, timers, and everything that waits for the high watermark. It
// makes no decisions and never looks into a record.
//
//	handler: Do ---> mailbox ---> the shard's task:  core.handle
//	                    ^                            log.Append, core.appended (replay)
//	                    |                            timers -> wheel
//	                    +-------- actions (markers) \ when everything appended
//	   <------------------------- replies           / before is committed
//
// A shard loads by replaying its partition up to the log end at the start of its leadership. Requests
// wait for a short load, and get COORDINATOR_LOAD_IN_PROGRESS during a long one. Replies and actions also wait until that offset is committed, so
// they never depend on a record that can be rolled back. When this broker loses the partition, the shard ends
// and waiting requests get NOT_COORDINATOR.
//
// A stalled coordinator does not expire sessions or transactions. A timer fires only after the requests that
// arrived before its deadline have been handled. Timers also run on a clock that stops while a write hangs,
// commits make no progress, or the process is paused.
package coord
