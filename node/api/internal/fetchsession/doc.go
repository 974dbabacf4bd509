// Package fetchsession implements incremental fetch sessions (KIP-227). A session remembers which partitions
// a client fetches, so that requests and responses carry only the partitions that changed.
//
// A request with session epoch 0 creates a session, and one with epoch -1 uses none. Any other epoch continues
// a session. Each accepted request advances the epoch, which reveals a lost response.
//
// A handler calls [Cache.Open], and reads the targets from [Session.AppendActive]. It may call [Session.Wait]
// and read again. It then passes each result to [Partition.Report], and calls [Cache.Release].
//
// A request reads only the session's active partitions, so its cost follows the traffic and not the size of
// the session:
//
//	idle ---- the partition changes, or a request names it ----> marked
//	 ^                                                             | the next read
//	 \---- a response leaves nothing to report or retry ---- active
//
// Lock order: the Cache, a replica's watch list, the Session, the replica.
package fetchsession
