// Package raft is the consensus core of the metadata quorum. It decides elections, commits and voter changes
// (KIP-595, KIP-630, KIP-853, KIP-996). It does no I/O, never waits and never reads a clock.
//
// [Core.Step] takes an [Event] and returns [Effects]. The host, package quorum, performs the effects before it
// passes the next event. It passes [Tick] when [Core.NextDeadline] is reached.
//
// # Invariants
//
// The voters must agree on one metadata log, although any of them may crash or be isolated. Two rules ensure that:
//
//   - An epoch has at most one leader, because a leader needs a majority and a voter votes once in each epoch.
//   - A leader has every committed record. The majority that elected it overlaps the majority that has the record, and
//     a voter rejects a candidate whose log is behind its own, by last epoch and then by end offset.
//
// Both rules need voters that remember what they have said. For each step, the host's raftLoop.apply therefore first
// stores the vote, epoch and leader ([Effects.Persist]), then writes and syncs the log, and only then sends messages.
// A voter that has lost its disk is a special case; see catchup.go.
//
// # Elections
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
// The pre-vote comes first so that a node that cannot win does not raise the epoch, which would depose a working leader.
// Check-quorum covers the opposite case: a leader resigns if no majority fetches from it. An Observer is a follower that
// is not in the voter set.
//
// A leader that restarts is Resigned in its old epoch. It may have lost records that it appended, and one epoch and
// offset must never identify two different records.
//
// # Commits
//
//  1. A new leader begins its epoch with a LeaderChange record, so that it has a record of its own to commit.
//  2. Followers replicate with Fetch requests, whose offset is the durable end of their log. The leader counts that
//     offset only if the follower's last epoch matches its own log. Otherwise it tells the follower to truncate.
//  3. A record is committed once a majority of the voters has both it and the first record of the leader's epoch.
//  4. The host replays the committed records. The leader becomes the active controller when its replay has passed the
//     LeaderChange record, because only then does its image hold all decisions of earlier controllers.
//
// A voter set takes effect as soon as it is in the log, committed or not. Truncating it restores the previous set.
//
// # Example
//
// This shows why a majority alone does not commit in step 3. The voters A, B and C share the offsets 0 to 9. A wrote
// offset 10 in epoch 1, and C wrote another offset 10 in epoch 2. A now leads epoch 3, and B has fetched one record:
//
//	offset  10       11
//	A       epoch 1  epoch 3 (LeaderChange)
//	B       epoch 1
//	C       epoch 2
//
// B fetches from 11, so a majority has A's offset 10. But if A failed now, B would vote for C, whose last epoch is later,
// and C would replace that record. Once B fetches from 12, its last epoch is 3, and C can no longer win. Only then does
// the high watermark move, to 12.
//
// # Files
//
// election.go and transition.go have the votes and the roles, including the first pre-vote after a start. leader.go,
// leader_fetch.go and follower.go replicate and commit. membership.go and majority.go change the voters. The host's side
// is in node/quorum/loop.go and the other loop files there.
//
// See docs/decisions/0010-the-quorum-core.md and docs/decisions/0011-hosting-the-quorum.md.
package raft
