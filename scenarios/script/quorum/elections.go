package quorum

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// slowVoter checks DescribeQuorum for a voter with a slow disk. Its last caught-up time must be well before
// its last fetch time.
func slowVoter(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		c := s.AwaitAnyController()
		slow := s.Node(script.OtherVoters(c)[0])
		slow.Disk.HoldFor(simdisk.OpSync, 3*time.Second, isMetadataSegment)
		behind := func(at kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
			return at.LastFetchTimestamp-at.LastCaughtUpTimestamp > 2000
		}
		told := false
		for i := range 20 {
			s.CreateAnyTopicAt(4, fmt.Sprintf("t%d", i))
			s.Wait(300 * time.Millisecond)
			for _, at := range describeVoters(s) {
				told = told || (at.ReplicaID == slow.ID && behind(at))
				s.Must(at.ReplicaID == slow.ID || !behind(at), checker.QuorumAvailable, "DescribeQuorum reports lag for voter %d, which is caught up: %+v",
					at.ReplicaID, at)
			}
		}
		s.Must(told, checker.QuorumAvailable, "DescribeQuorum reports no lag for a voter that has been behind for seconds")
		slow.Disk.HoldFor(simdisk.OpSync, 0, nil)
	})
}

// describeVoters returns the voters from a DescribeQuorum response.
func describeVoters(s *script.Script) (voters []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
	s.CallController("describe", func(c *script.Client) {
		voters = c.Succeed(wire.DescribeQuorum(1)).Topics[0].Partitions[0].CurrentVoters
	})
	return voters
}

// expectNoElection waits for d, during which the quorum's epoch must not change.
func expectNoElection(s *script.Script, d time.Duration, why string) {
	epoch := quorumEpoch(s)
	for until := s.World.Now().Add(d); s.World.Now() < until; {
		s.Wait(20 * time.Millisecond)
		now := quorumEpoch(s)
		s.Must(now == epoch, checker.QuorumAvailable, "the quorum went from epoch %d to %d: %s", epoch, now, why)
	}
}

func quorumEpoch(s *script.Script) int32 {
	s.Monitor.Refresh()
	return s.Monitor.Quorum.Epoch()
}

// deafVoter checks pre-votes (KIP-996). A voter that is disconnected from the leader asks for pre-votes. The third
// voter still reaches the leader and refuses, so the leader does not change.
func deafVoter(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		c := s.AwaitAnyController()
		s.CreateAnyTopic("one")
		s.Disconnect(script.OtherVoters(c)[0], c.ID)
		expectNoElection(s, 8*time.Second, "a voter that hears from the leader supported another candidate")
		s.CreateAnyTopic("two")
		s.Reconnect()
		expectNoElection(s, 3*time.Second, "a voter that was cut off from the leader caused an election on its return")
	})
}

// installingVoter checks that the quorum leader counts FetchSnapshot requests as contact with a voter
// (KIP-630). A voter sends no Fetch while it downloads a snapshot. The script impersonates a voter whose
// download is slow.
func installingVoter(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "4000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		c := s.AwaitAnyController()
		for i := 0; i < 200 && newestSnapshot(c) == ""; i++ {
			s.CreateAnyTopic(fmt.Sprintf("t%d", i))
		}
		away, installs := script.OtherVoters(c)[0], script.OtherVoters(c)[1]
		s.Kill(away)
		done := false
		fetches := awaitSnapshotInstall(s, c, installs, &done)
		s.Disconnect(installs, c.ID)
		expectNoElection(s, 6*time.Second, "the leader resigned, although a majority still reaches it")
		s.Reconnect()
		expectNoElection(s, 2*time.Second, "the voter that installed a snapshot caused an election on its return")
		done = true
		s.Until("the snapshot fetches end", 5*time.Second, fetches.Finished)
		s.Start(away)
		s.CreateAnyTopic("last")
	})
}

// awaitSnapshotInstall starts a client that impersonates the given voter, and returns without waiting for it.
// The client repeatedly downloads the leader's newest snapshot in small pieces, until *done is set.
func awaitSnapshotInstall(s *script.Script, leader *harness.Server, voter int32, done *bool) *script.Pending {
	return s.Background(leader.Name+":9093", "install", time.Second, func(c *script.Client) {
		wholes := 0
		for !*done && !s.Aborted() {
			path := newestSnapshot(leader)
			file, _ := leader.Disk.ReadFile(path)
			for at := 0; at < len(file) && !*done && !s.Aborted(); {
				req := snapshotRequest(s, path, at)
				req.ReplicaID = voter
				got := c.Call(req).Topics[0].Partitions[0]
				s.Must(got.ErrorCode == 0, checker.QuorumAvailable, "a voter that keeps fetching a snapshot gets %s", client.CodeName(got.ErrorCode))
				s.Must(len(got.Bytes) > 0 && bytes.HasPrefix(file[at:], got.Bytes), checker.MetadataMatchesLog,
					"%d bytes at position %d of a snapshot differ from the leader's file", len(got.Bytes), at)
				at += len(got.Bytes)
				if at == len(file) && at > len(got.Bytes) {
					wholes++
				}
				c.Sleep(200 * time.Millisecond)
			}
		}
		s.Must(wholes > 0, checker.StepsSucceed, "no snapshot of several chunks was fetched completely")
	})

}

// newestSnapshot returns the path of a server's newest metadata snapshot, or "" if it has none.
func newestSnapshot(n *harness.Server) (path string) {
	dir := n.Recovery.LogDirs[0] + "/" + oracle.MetadataDir + "/"
	for _, info := range n.Disk.List(dir[:len(dir)-1]) { // List sorts by name, so the last match is the newest snapshot
		if base, ok := strings.CutSuffix(info.Name, ".checkpoint"); ok && len(base) == 31 {
			path = dir + info.Name
		}
	}
	return path
}

// snapshotRequest returns a FetchSnapshot request for a position in the snapshot at path.
func snapshotRequest(s *script.Script, path string, at int) *kmsg.FetchSnapshotRequest {
	name := strings.TrimSuffix(path[strings.LastIndexByte(path, '/')+1:], ".checkpoint")
	end, _ := strconv.ParseInt(name[:20], 10, 64)
	epoch, _ := strconv.ParseInt(name[21:], 10, 32)
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.MaxBytes = 1 << 10
	part := kmsg.NewFetchSnapshotRequestTopicPartition()
	part.CurrentLeaderEpoch = quorumEpoch(s)
	part.Position = int64(at)
	part.SnapshotID.EndOffset, part.SnapshotID.Epoch = end, int32(epoch)
	req.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.FetchSnapshotRequestTopicPartition{part}}}
	return req
}
