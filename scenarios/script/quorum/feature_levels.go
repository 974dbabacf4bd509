package quorum

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// expectUpdate sends a request. The response's error must equal `want`, and its message must contain `words`.
func expectUpdate(c *script.Client, req *kmsg.UpdateFeaturesRequest, want *kerr.Error, words string) {
	what := fmt.Sprintf("setting %s to %d", req.FeatureUpdates[0].Feature, req.FeatureUpdates[0].MaxVersionLevel)
	text := ""
	if message := c.Expect(req, want, what).ErrorMessage; message != nil {
		text = *message
	}
	c.Must(strings.Contains(text, words), checker.KafkaErrorCodes, "%s: the error message is %q, want it to contain %q", what, text, words)
}

// raisedVersion converts a static quorum to a dynamic one under load, by raising kraft.version (KIP-853). The
// log must then list the configured voters with their directories. The steps are:
//
//  1. The upgrade is rejected while a voter's directory id is unknown.
//  2. An isolated leader appends it, and the record is truncated.
//  3. The leader is killed around the append, which may or may not survive.
//  4. Nodes that were down recover from older snapshots and logs.
//  5. Voters are removed and added, including one that no other node's configuration lists.
func raisedVersion(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "1500")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("traffic", []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		traffic := traffic(s, topic, 4, 5)
		unknownVoter(s)
		raise(s, true, nil, "")
		awaitKRaftVersion(s, 0, 1, 2, 3, 4, 5, 6)
		s.Kill(6)
		raisedAlone(s)
		raisedAndKilled(s)
		s.Start(6)
		awaitKRaftVersion(s, 1, 1, 2, 3, 4, 5, 6)
		expectNoDowngrade(s)
		changeVoters(s)
		for _, ids := range [][]int32{{1, 2, 3}, {6}} {
			s.PowerOff(ids...)
			s.Start(ids...)
		}
		awaitKRaftVersion(s, 1, 1, 2, 3, 4, 5, 6)
		s.CreateAnyTopic("one", "two", "three", "four")
		s.AwaitEqualLogs(topic, traffic())
	})
}

// traffic produces to topic in the background until the caller calls the returned function. That function
// returns the log end offset. Writes may pause, because brokers can be fenced while the quorum has no leader.
func traffic(s *script.Script, topic *client.Topic, ids ...int32) (end func() int64) {
	e, group := s.Env(20 * time.Second)
	n := 0
	over := false
	done := false
	group.Go("traffic", func(t *task.T) {
		for at := 0; !over && !s.Aborted(); at++ {
			p := client.OpenAt(t, &e, s.Node(ids[at%len(ids)]).Addr())
			for !over && !s.Aborted() {
				a, err := p.Produce(t, topic, 0, 9, -1, script.Batch(t.UnixMilli(), client.NoProducer, 1, 20, 0))
				if err != nil || a.Code != 0 {
					break
				}
				s.Monitor.Acknowledged(topic.Name+"-0", a.Base+1)
				n++
				t.Sleep(t.Now().Add(100 * time.Millisecond))
			}
			p.Close()
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		}
		done = true
	})
	return func() int64 {
		over = true
		s.Until("the background producer finishes", 30*time.Second, func() bool { return done })
		s.Must(n > 20, checker.Liveness, "only %d records were acknowledged, want more than 20", n)
		return slices.Max(slices.Collect(maps.Values(s.LogEnds(topic)))) //order: the largest of them
	}
}

// raise asks node 4 to raise kraft.version to 1, or only to validate that request if dry is true. The
// response's error must equal `want`, and its message must contain `words`.
func raise(s *script.Script, dry bool, want *kerr.Error, words string) {
	req := setKRaftVersion(1, 1)
	req.ValidateOnly = dry
	s.ClientAt(4, "raise", func(c *script.Client) { expectUpdate(c, req, want, words) })
}

func setKRaftVersion(level int16, kind int8) *kmsg.UpdateFeaturesRequest {
	return wire.UpdateFeature(1, 10*time.Second, meta.KRaftVersionFeature, level, kind)
}

// startRaise requests kraft.version 1 in the background, from a node that may crash before it responds.
func startRaise(s *script.Script, id int32) *script.Pending {
	return s.StartRequest(id, "raise", 20*time.Second, func(*script.Client) kmsg.Request { return setKRaftVersion(1, 1) })
}

// awaitKRaftVersion waits until each node in ids reports the wanted level of kraft.version in ApiVersions.
func awaitKRaftVersion(s *script.Script, want int16, ids ...int32) {
	for _, id := range ids {
		level := int16(-1)
		s.Retry(40, 500*time.Millisecond, func() bool {
			s.ClientAt(id, "show", func(c *script.Client) {
				resp := c.Call(&kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "sim", ClientSoftwareVersion: "1"})
				level = 0
				for _, f := range resp.FinalizedFeatures {
					if f.Name == meta.KRaftVersionFeature {
						level = f.MaxVersionLevel
					}
				}
			})
			return level == want
		})
		s.Must(level == want, checker.MetadataMatchesLog, "node %d reports kraft.version %d, want %d", id, level, want)
	}
}

// unknownVoter checks that raising kraft.version is rejected while no running process knows voter 3's
// directory ID. To get there, it kills all voters and restarts only 1 and 2.
func unknownVoter(s *script.Script) {
	s.Kill(1, 2, 3)
	s.Start(1, 2)
	s.AwaitController(func(c *harness.Server) bool { return c.ID != 3 })
	s.Wait(2 * time.Second)
	raise(s, true, kerr.InvalidUpdateVersion, "the directory id of voter 3 is not known")
	raise(s, false, kerr.InvalidUpdateVersion, "the directory id of voter 3 is not known")
	s.Start(3)
	s.Wait(3 * time.Second)
}

// refusedLevel sends one UpdateFeatures request for kraft.version and metadata.version, which fails because a
// voter's directory id is unknown. A successful update would make the controller delay ISR changes until the
// partition leaders had read its record. The failed one must write no record and cause no such delay.
func refusedLevel(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("asks", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "3"})
		s.Produce(4, topic, -1, 10, nil)
		s.Kill(1, 2, 3)
		s.Start(1, 2)
		s.AwaitController(func(c *harness.Server) bool { return c.ID != 3 })
		s.Wait(5 * time.Second)
		s.ClientAt(4, "raise", func(c *script.Client) {
			req := setKRaftVersion(1, 1)
			downgrade := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: meta.MetadataVersionFeature, MaxVersionLevel: 24, UpgradeType: 2}
			req.FeatureUpdates = append(req.FeatureUpdates, downgrade)
			expectUpdate(c, req, kerr.InvalidUpdateVersion, "the directory id of voter 3 is not known")
		})
		s.Wait(5 * time.Second)
		code := s.ProposeISR(topic, []int32{4, 5}, s.BrokerEpochs(4, 5))
		s.Must(code == 0, checker.Liveness, "AlterPartition from a leader with current metadata returns error code %d", code)
		s.Start(3)
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 10)
	})
}

// raisedAlone makes an isolated quorum leader append the kraft.version upgrade and then lose power. The
// upgrade must not be acknowledged or take effect.
func raisedAlone(s *script.Script) {
	c := s.AwaitAnyController()
	var raised *harness.Server
	s.On("quorum-version-raised", func(by *harness.Server) { raised = by })
	s.Cut(c.ID, script.OtherVoters(c)...)
	a := startRaise(s, 4)
	s.Until("the quorum leader appends the new kraft.version", 10*time.Second, func() bool { return raised == c })
	awaitKRaftVersion(s, 0, c.ID) // the isolated leader must still report level 0, because it cannot commit the upgrade
	s.AwaitController(func(now *harness.Server) bool { return now != c })
	s.OnEvent = nil
	s.PowerOff(c.ID)
	s.Reconnect()
	s.Start(c.ID)
	s.Until("the client gets a response", 60*time.Second, a.Finished)
	s.Must(a.Err != nil || a.Code != 0, checker.MetadataMatchesLog, "the kraft.version upgrade is acknowledged, but was not committed")
	s.Wait(2 * time.Second)
	awaitKRaftVersion(s, 0, 1, 2, 3, 4, 5)
	awaitVoters(s, cluster.Voter{ID: 1}, cluster.Voter{ID: 2}, cluster.Voter{ID: 3})
}

// raisedAndKilled kills the quorum leader soon after it appends the kraft.version upgrade. The response may or
// may not have been sent by then.
func raisedAndKilled(s *script.Script) {
	rng := s.Rand("raise")
	var raised *harness.Server
	s.On("quorum-version-raised", func(by *harness.Server) {
		if raised == nil {
			raised = by
			s.World.Sched.At(s.World.Now().Add(harness.LogUniform(rng, 20*time.Microsecond, 30*time.Millisecond)), func() { by.Crash(rng.IntN(2) == 0) })
		}
	})
	a := startRaise(s, 4)
	s.Until("the quorum leader appends the new kraft.version and is killed", 20*time.Second, func() bool { return raised != nil && !raised.Up() })
	s.OnEvent = nil
	s.AwaitController(func(now *harness.Server) bool { return now != raised })
	s.Until("the client gets a response", 60*time.Second, a.Finished)
	if a.Err == nil && a.Code == 0 {
		awaitKRaftVersion(s, 1, script.OtherVoters(raised)...)
	}
	s.Start(raised.ID)
	s.Wait(3 * time.Second)
	raise(s, false, nil, "")
}

// expectNoDowngrade checks that kraft.version cannot be lowered.
func expectNoDowngrade(s *script.Script) {
	s.ClientAt(5, "lower", func(c *script.Client) {
		for kind := int8(1); kind <= 3; kind++ {
			expectUpdate(c, setKRaftVersion(0, kind), kerr.InvalidUpdateVersion, "Can't downgrade the version of this feature")
		}
	})
}

// changeVoters removes a voter and adds it back, and adds a node that no configuration lists as a voter.
func changeVoters(s *script.Script) {
	voters := namedVoters(s, 1, 2, 3)
	awaitVoters(s, voters...)
	c := s.AwaitAnyController()
	out := voters[script.OtherVoters(c)[0]-1]
	removeVoters(s, out)
	s.Until("the removed node is no longer a voter", 10*time.Second, func() bool { s.Monitor.Refresh(); return !s.Monitor.Quorum.Votes(out.ID) })
	n := s.Node(6)
	s.Stop(n.ID)
	delete(n.Settings, "controller.quorum.voters")
	n.Settings["controller.quorum.bootstrap.servers"] = c.Name + ":9093"
	n.Settings["process.roles"] = "broker,controller"
	n.Settings["listeners"] += ",CONTROLLER://" + n.Name + ":9093"
	s.Start(n.ID)
	s.Wait(3 * time.Second)
	addVoters(s, append(namedVoters(s, n.ID), out)...)
	awaitVoters(s, namedVoters(s, 1, 2, 3, n.ID)...)
}

// removeVoters removes voters one at a time.
func removeVoters(s *script.Script, voters ...cluster.Voter) {
	for _, v := range voters {
		retryVoterChange(s, "remove", &kmsg.RemoveRaftVoterRequest{VoterID: v.ID, VoterDirectoryID: v.Directory})
	}
}

// addVoters adds voters one at a time.
func addVoters(s *script.Script, voters ...cluster.Voter) {
	for _, v := range voters {
		retryVoterChange(s, "add", addVoterRequest(s, v))
	}
}

// addVoterRequest returns the request that makes a node a voter.
func addVoterRequest(s *script.Script, v cluster.Voter) *kmsg.AddRaftVoterRequest {
	return wire.AddVoter(5*time.Second, v.ID, v.Directory, s.Node(v.ID).Name, 9093)
}

// retryVoterChange repeats a voter change until it succeeds.
func retryVoterChange(s *script.Script, what string, req kmsg.Request) {
	var code int16
	changed := s.Retry(10, time.Second, func() bool {
		s.ClientAt(4, what, func(c *script.Client) { code = c.Code(req) })
		return code == 0
	})
	s.Must(changed, checker.Liveness, "%s a voter: %s", what, client.CodeName(code))
}

// namedVoters returns the nodes as voters, with their current directory ids.
func namedVoters(s *script.Script, ids ...int32) (voters []cluster.Voter) {
	for _, id := range ids {
		dir, ok := s.Node(id).DirectoryID(s.Node(id).Config.LogDirs[0])
		s.Must(ok, checker.StepsSucceed, "node %d has no directory id", id)
		voters = append(voters, cluster.Voter{ID: id, Directory: dir})
	}
	return voters
}

// awaitVoters waits until the committed voter set equals want.
func awaitVoters(s *script.Script, want ...cluster.Voter) {
	var got []cluster.Voter
	ok := s.Within(10*time.Second, func() bool {
		s.Monitor.Refresh()
		got = s.Monitor.Quorum.Voters()
		return slices.Equal(got, want)
	})
	s.Must(ok, checker.MetadataOnMajority, "the voters are %v, want %v", got, want)
}
