package quorum

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// dynamicQuorum is the usual cluster, with voters that can change.
func dynamicQuorum() harness.Shape {
	sh := script.SixNodes(1)
	sh.Dynamic = true
	return sh
}

// voterChanges checks that a leader changes voters one at a time, and only after it has committed a record of
// its own epoch (I35).
func voterChanges(r *harness.Run) {
	script.Cluster(r, dynamicQuorum(), func(s *script.Script) {
		old := s.ActiveController()
		s.Wait(time.Second)
		// Isolate the next leader from the other voters as soon as it is elected.
		var leader *harness.Server
		s.On("quorum-leader", func(l *harness.Server) {
			if leader == nil && l != old {
				leader = l
				s.Cut(l.ID, script.OtherVoters(l)...)
			}
		})
		s.Kill(old.ID)
		s.Until("another leads", 20*time.Second, func() bool { return leader != nil })
		removeVoter(s, leader, old.ID, 100*time.Millisecond)
		s.Reconnect()
		s.Until("the quorum has a running leader", 30*time.Second, func() bool { c := s.Cluster.Controller(); return c != nil && c.Up() })
		s.Wait(time.Second) // wait for the other voter to fetch; a leader that accepted the removal then appends its record
		s.Start(old.ID)
		s.CreateAnyTopic("one", "two", "three", "four", "five", "six", "seven", "eight")
		s.Wait(2 * time.Second)
		// Request two voter removals. A network partition keeps the first from being committed, so the leader must not start
		// the second.
		leader = s.Cluster.Controller()
		s.Must(leader != nil, checker.Liveness, "the quorum has no leader")
		first, second := script.OtherVoters(leader)[0], script.OtherVoters(leader)[1]
		disconnectAtRemoval(s, leader.ID, first, second)
		removeVoter(s, leader, first, 200*time.Millisecond)
		removeVoter(s, leader, second, 200*time.Millisecond)
		s.AwaitController(func(c *harness.Server) bool { return c != leader })
		s.Reconnect()
		s.CreateAnyTopic("nine", "ten", "eleven", "twelve", "thirteen", "fourteen", "fifteen", "sixteen")
		reelect(s, leader)
		removesItself(s)
	})
}

// anotherDirectory replaces a voter's disk (KIP-853). The node then has a new directory id, and must not count
// toward elections or commits until the voter set lists that id in place of the old one.
func anotherDirectory(r *harness.Run) {
	script.Cluster(r, dynamicQuorum(), func(s *script.Script) {
		c := s.AwaitAnyController()
		away, wiped := script.OtherVoters(c)[0], script.OtherVoters(c)[1]
		old := namedVoters(s, wiped)
		s.Kill(away)
		s.ReplaceDisk(wiped)
		s.Launch(wiped)
		for i := range 3 {
			code := s.TryCreateTopic(4, fmt.Sprintf("t%d", i), 2*time.Second)
			s.Must(code != 0, checker.MetadataOnMajority, "a topic is created with only voter %d of three: voter %d is down, and voter %d has a new disk",
				c.ID, away, wiped)
		}
		s.Start(away)
		s.CreateAnyTopic("one", "two", "three")
		removeVoters(s, old...)
		addVoters(s, namedVoters(s, wiped)...)
		s.Kill(away)
		s.CreateAnyTopic("four", "five", "six", "seven")
		s.Start(away)
	})
}

// reelect kills and restarts the quorum leader up to six times, until the former leader `old` is elected
// again. That node once appended a voter change that was later truncated, and must not act on that change now.
func reelect(s *script.Script, old *harness.Server) {
	for range 6 {
		c := s.AwaitAnyController()
		if c == old {
			return
		}
		s.Kill(c.ID)
		s.AwaitController(func(now *harness.Server) bool { return now != c })
		s.Start(c.ID)
		s.Wait(2 * time.Second)
	}
}

// removesItself makes the quorum's leader remove itself from the voters. The leader resigns once the removal
// is committed. Its own log does not count toward that commit, so both other voters need the record.
func removesItself(s *script.Script) {
	c := s.AwaitAnyController()
	others := script.OtherVoters(c)
	disconnectAtRemoval(s, others[0], c.ID, others[1])
	removeVoter(s, c, c.ID, 300*time.Millisecond)
	s.Reconnect()
	s.AwaitController(func(now *harness.Server) bool { return now != c })
	s.Until("the removed node is no longer a voter", 20*time.Second, func() bool {
		s.Monitor.Refresh()
		return !s.Monitor.Quorum.Votes(c.ID)
	})
	s.CreateAnyTopic("seventeen", "eighteen", "nineteen", "twenty")
}

// joiningVoter checks that a node with a slow disk cannot become a voter until it has caught up. If it joined
// earlier, commits would stall whenever it was needed for a majority.
func joiningVoter(r *harness.Run) {
	script.Cluster(r, dynamicQuorum(), func(s *script.Script) {
		joiner := namedVoters(s, 4)[0]
		s.Node(4).Disk.HoldFor(simdisk.OpWrite, 10*time.Second, isMetadataSegment)
		s.CreateAnyTopicAt(6, "one")
		s.Wait(3 * time.Second)
		code := int16(0)
		s.ClientAt(6, "add", func(c *script.Client) { code = c.Code(addVoterRequest(s, joiner)) })
		s.Monitor.Refresh()
		s.Must(!s.Monitor.Quorum.Votes(4), checker.MetadataOnMajority, "node 4 became a voter, although it was seconds behind")
		s.ExpectCode(code, kerr.RequestTimedOut, "adding a voter that is seconds behind")
		s.Node(4).Disk.HoldFor(simdisk.OpWrite, 0, nil)
		s.Wait(12 * time.Second)
		addVoters(s, joiner)
		awaitVoters(s, namedVoters(s, 1, 2, 3, 4)...)
	})
}

// isMetadataSegment reports whether path is a segment of the metadata log.
func isMetadataSegment(path string) bool {
	return strings.Contains(path, "/"+oracle.MetadataDir+"/") && strings.HasSuffix(path, ".log")
}

// removeVoter asks leader to remove the voter with the given id. The last argument is the request timeout. The
// request can fail if leadership changes. A success is reported to s.Monitor, because the removal must then be
// durable.
func removeVoter(s *script.Script, leader *harness.Server, id int32, within time.Duration) {
	removal := s.Background(leader.Name+":9093", "remove a voter", within, func(c *script.Client) {
		resp, err := c.Try(&kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: harness.DirectoryID(id)})
		s.Rec.Note(0, "node %d asked to remove voter %d: %v", leader.ID, id, err)
		if err == nil && resp.(*kmsg.RemoveRaftVoterResponse).ErrorCode == 0 {
			s.Monitor.VoterChanged(id, harness.DirectoryID(id), false)
		}
	})
	s.World.Run(func() bool { return removal.Done || s.Aborted() }, 2*within)
}

// disconnectAtRemoval disconnects node id from the nodes in `from` when a leader next appends the removal of a
// voter. It cannot do so earlier, because a leader appends a removal only after a majority of the remaining
// voters has fetched.
func disconnectAtRemoval(s *script.Script, id int32, from ...int32) {
	s.On("quorum-voter-removed", func(*harness.Server) {
		s.Cut(id, from...)
		from = nil
	})
}

// movedVoters restarts the voters at new addresses, one at a time (KIP-853). The voter set must get these
// addresses, so that the others find each other when the leader fails.
func movedVoters(r *harness.Run) {
	script.Cluster(r, dynamicQuorum(), func(s *script.Script) {
		c := s.AwaitAnyController()
		moved := script.OtherVoters(c)
		for _, id := range moved {
			n := s.Node(id)
			s.Stop(id)
			n.Settings["listeners"] = strings.Replace(n.Settings["listeners"], ":9093", ":9094", 1)
			s.Start(id)
			s.Wait(5 * time.Second)
		}
		s.Must(s.Cluster.Controller() == c, checker.StepsSucceed, "another node leads the quorum before the leader is killed")
		s.Kill(c.ID)
		s.AwaitController(func(now *harness.Server) bool { return now != c })
		s.CreateAnyTopic("one", "two", "three", "four")
		s.Start(c.ID)
		s.CreateAnyTopic("five", "six")
	})
}
