// Package raft is the consensus core of the metadata quorum. It decides elections, commits and voter changes
// (KIP-595, KIP-630, KIP-853, KIP-996). It does no I/O, never waits and never reads a clock.
//
// [Core.Step] takes an [Event] and returns [Effects]. The host, package quorum, performs the effects in the
// order of their fields before it passes the next event. It passes [Tick] when [Core.NextDeadline] is reached.
//
//	From                  To           When
//	Follower              Prospective  the fetch timeout expires
//	Unattached, Resigned  Prospective  the election timeout expires
//	Prospective           Candidate    a majority grants the pre-vote; the epoch increases
//	Prospective           former role  the pre-vote fails
//	Candidate             Leader       a majority grants the vote
//	Candidate             Prospective  the election fails, after a back-off
//	Leader                Resigned     check-quorum fails, or the node shuts down or is removed
//	any role              Follower     the node learns of a new leader
//	any role              Unattached   the node learns of a later epoch, but not of its leader
//
// An Observer is a follower that is not in the voter set.
//
// A vote, a new epoch and a new leader are durable before any message reveals them, because [Effects.Persist]
// is the first effect. A leader that restarts is Resigned in its old epoch. It may have lost records that it
// appended, and one epoch and offset must never identify two different records.
//
// Followers replicate with Fetch requests, whose offset is the durable end of their log. A record is committed
// once a majority of the voters has both it and the first record of the leader's epoch. A voter set takes
// effect as soon as it is in the log, committed or not. Truncating it restores the previous set.
package raft
