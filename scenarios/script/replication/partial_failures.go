package replication

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/fault/partial"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// resumeMax is the longest that writes may take to resume after a failure, with default settings.
const resumeMax = 15 * time.Second

// withDefaultTimeouts runs fn on a cluster with the production timeouts instead of the short ones that scripts
// normally use. The exception is the check for preferred leaders, which runs every 10 s.
func withDefaultTimeouts(r *harness.Run, sh harness.Shape, fn func(s *script.Script)) {
	r.Set("fast.failover.enable", "true")
	r.Set("partial.failure.timeout.ms", "5000")
	r.Set("broker.heartbeat.interval.ms", "2000")
	r.Set("broker.session.timeout.ms", "9000")
	r.Set("controller.quorum.election.timeout.ms", "1000")
	r.Set("controller.quorum.fetch.timeout.ms", "2000")
	r.Set("auto.leader.rebalance.enable", "true")
	r.Set("leader.imbalance.check.interval.seconds", "10")
	script.Cluster(r, sh, fn)
}

// partialFailure is a scenario in which one broker, the victim, has a [partial.Failure] for a minute.
type partialFailure struct {
	failure partial.Failure
	nodes   int
	// controller means that the victim is the active controller.
	controller bool
	// keepsLead is whether the victim should remain the partition leader. selfFences is whether it should fail its
	// readiness check.
	keepsLead, selfFences bool
}

func (x partialFailure) run(r *harness.Run) {
	withDefaultTimeouts(r, harness.Shape{Nodes: x.nodes, Voters: 3, ELR: 1}, func(s *script.Script) {
		active := s.AwaitAnyController()
		ids := append(slices.DeleteFunc([]int32{1, 2, 3, 4, 5}[:x.nodes], func(id int32) bool { return id == active.ID }), active.ID)
		if x.controller {
			slices.Reverse(ids)
		}
		s.Wait(time.Duration(r.Rand("phase").Int64N(int64(2 * time.Second))))
		o, ok := partial.Trial{Failure: x.failure, Brokers: [3]int32(ids), Lasts: time.Minute}.Run(r)
		s.Must(ok, checker.StepsSucceed, "the partial failure could not be set up")
		s.NoteFault("", "writes resumed after %v", o.Outage)
		s.Must(o.Outage <= resumeMax, checker.WritesResume, "a partition took no writes for %v, which exceeds the limit", o.Outage)
		s.Must(o.Elections == 1, checker.WritesResume, "a partition had %d elections, want 1", o.Elections)
		s.Must(o.VictimLeads == x.keepsLead, checker.WritesResume, "wrong leader after the failure (node %d leads: %v)", ids[0], o.VictimLeads)
		expected := (slices.Equal(o.NotReady, ids[:1]) && x.selfFences) || (len(o.NotReady) == 0 && !x.selfFences)
		s.Must(expected, checker.WritesResume, "wrong set of nodes that are not ready: %v", o.NotReady)
		s.Until("the preferred replicas lead again", 2*time.Minute, func() bool { return balanced(s) })
	})
}

func balanced(s *script.Script) bool {
	pending := len(s.Cluster.UnderReplicated())
	for _, p := range s.Monitor.Quorum.State.Partitions {
		if p.Leader != p.Replicas[0] {
			pending++
		}
	}
	return pending == 0
}

// slowReads makes one fetch of a follower read many partitions. Together the reads take longer than
// partial.failure.timeout.ms, but none of them hangs.
func slowReads(r *harness.Run) {
	const partitions = 40
	r.Set("replica.fetch.max.bytes", "1024") // smaller than a batch, so that the leader reads each header before it responds
	withDefaultTimeouts(r, script.SixNodes(1), func(s *script.Script) {
		topic := &client.Topic{Name: "cold", Partitions: partitions, Replication: 2, Assignment: slices.Repeat([][]int32{{4, 5}}, partitions)}
		s.Do("create", time.Minute, func(t *task.T, e *client.Env) { s.NoError(client.Create(t, e, topic, nil), "create") })
		s.Wait(5 * time.Second)
		r.Observe(func(_ *harness.Server, e event.Event) {
			s.Check(e.Name() != "disk-stalled", checker.NotEarly, "a slow disk counts as stalled")
		})
		reads := 0
		r.Prompt = false
		s.Node(4).Disk.HoldFor(simdisk.OpRead, 300*time.Millisecond, func(path string) bool {
			slow := strings.Contains(path, topic.Name) && strings.HasSuffix(path, ".log")
			if slow {
				reads++
			}
			return slow
		})
		s.ClientAt(4, "produce", func(c *script.Client) {
			for index := range int32(partitions) {
				c.Write(topic, index, 1, c.Batch(1, 2000, 0))
			}
		})
		s.Wait(time.Minute)
		s.Must(reads >= partitions, checker.StepsSucceed, "only %d reads were slow", reads)
		s.Node(4).Disk.HoldFor(simdisk.OpRead, 0, nil)
	})
}

// slowSoleSync makes the syncs of a partition with one replica take longer than partial.failure.timeout.ms. Its broker must
// keep leading a replicated partition, which needs no sync.
func slowSoleSync(r *harness.Run) {
	const syncTakes = 20 * time.Second
	r.Set("log.flush.interval.messages", "")
	withDefaultTimeouts(r, script.SixNodes(1), func(s *script.Script) {
		sole := s.ReplicatedTopic("sole", []int32{4})
		replicated := s.ReplicatedTopic("replicated", []int32{4, 5, 6})
		r.Observe(func(_ *harness.Server, e event.Event) {
			s.Check(e.Name() != "disk-stalled", checker.NotEarly, "the slow sync of a sole replica counts as a stalled disk")
		})
		r.Prompt = false
		syncs := 0
		s.Node(4).Disk.HoldFor(simdisk.OpSync, syncTakes, func(path string) bool {
			slow := strings.Contains(path, sole.Name) && strings.HasSuffix(path, ".log")
			if slow {
				syncs++
			}
			return slow
		})
		s.ClientAt(4, "produce", func(c *script.Client) {
			c.Plain.RequestTimeout = 2 * syncTakes
			c.Produce(sole, 0, 1, c.Batch(1, 20, 0))
		})
		s.Wait(2 * syncTakes)
		s.Must(syncs > 0, checker.StepsSucceed, "the sole replica was not synced")
		s.Produce(4, replicated, -1, 1, nil)
		s.Node(4).Disk.HoldFor(simdisk.OpSync, 0, nil)
	})
}

// quorumDown powers off all voters. The broker-only nodes can still reach each other, so they must stay
// ready and keep accepting writes.
func quorumDown(r *harness.Run) {
	withDefaultTimeouts(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("t", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 1, nil)
		s.PowerOff(1, 2, 3)
		s.Wait(time.Minute)
		for _, id := range []int32{4, 5, 6} {
			s.NoError(s.Node(id).Incarnation().Node.CheckReady(), "readiness without a quorum")
		}
		s.Produce(4, topic, -1, 1, nil)
		s.AwaitHighWatermark(4, topic, 2)
	})
}

// isolatedFromControllers disconnects a partition leader from the controllers, but not from the other brokers. The
// leader must learn from those brokers that it has been fenced.
func isolatedFromControllers(r *harness.Run) {
	withDefaultTimeouts(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("t", []int32{4, 5, 6})
		node := s.Node(4).Incarnation().Node
		s.Produce(4, topic, -1, 1, nil)
		s.Disconnect(4, 1, 2, 3)
		s.Until("node 4 reports that it is not ready", resumeMax-time.Second, func() bool { return node.CheckReady() != nil })
		s.ExpectCode(s.FetchAt(4, topic, 0).ErrorCode, kerr.NotLeaderForPartition, "a fetch from the old leader")
		s.Must(asksTwice(s, 4, "seedlog") && !asksTwice(s, 4, "producer"), checker.WritesResume,
			"after Metadata, the broker must keep the connection of the seedlog command and close that of a producer")
		s.Reconnect()
		s.Until("node 4 is ready again", time.Minute, func() bool { return node.CheckReady() == nil })
	})
}

// asksTwice sends two Metadata requests to a node on one connection, and reports whether the second is
// answered. That shows whether the node keeps the connection open after a Metadata response.
func asksTwice(s *script.Script, id int32, clientID string) (answered bool) {
	s.Do("metadata", time.Minute, func(t *task.T, e *client.Env) {
		until := t.Now().Add(10 * time.Second)
		conn, err := client.Dial(t, e.Net, s.Node(id).Addr(), clientID, until)
		s.NoError(err, "dial")
		defer conn.Close()
		_, err = conn.Call(t, kmsg.NewPtrMetadataRequest(), until)
		s.NoError(err, "metadata")
		_, err = conn.Call(t, kmsg.NewPtrMetadataRequest(), until)
		answered = err == nil
	})
	return answered
}

// unreportedDirFailure fails one log directory on each of two brokers. One broker cannot reach a controller to
// report the failure, and must exit after log.dir.failure.timeout.ms.
func unreportedDirFailure(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.TwoDirs, ","))
	r.Set("log.dir.failure.timeout.ms", "8000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		for _, id := range []int32{4, 5} {
			topic := topicInSecondDir(s, id)
			if id == 5 {
				s.Disconnect(5, 1, 2, 3)
			}
			s.Node(id).Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: script.IsSegmentOf(topic)})
			s.Produce(id, topic, 1, 1, kerr.KafkaStorageError)
		}
		s.Wait(7 * time.Second)
		s.Must(s.Node(5).Up(), checker.NotEarly, "node 5 has exited before its timeout")
		s.Wait(5 * time.Second)
		ended, err := s.Node(5).Incarnation().Ended()
		explained := ended && err != nil && strings.Contains(err.Error(), "log.dir.failure.timeout.ms")
		s.Must(explained, checker.NotLate, "node 5 should exit with an error about log.dir.failure.timeout.ms (exited: %v, error: %v)", ended, err)
		s.Must(s.Node(4).Up(), checker.Liveness, "node 4 has exited although the controller knows of its directory")
	})
}

// topicInSecondDir returns a new topic whose only replica is in the given broker's second log directory. (The
// first directory holds the metadata log.) It creates up to three topics to get one placed there.
func topicInSecondDir(s *script.Script, id int32) *client.Topic {
	for i := range 3 {
		topic := s.ReplicatedTopic(fmt.Sprintf("t%d-%d", id, i), []int32{id})
		if dir, _, _ := script.LocateReplica(s.Node(id), topic.Name+"-0"); dir == script.TwoDirs[1] {
			return topic
		}
	}
	s.Must(false, checker.StepsSucceed, "all logs are in one directory")
	return nil
}
