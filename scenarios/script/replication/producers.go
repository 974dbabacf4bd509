package replication

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// sequencer is an idempotent producer whose batches have one record with a timestamp in 1970.
type sequencer struct {
	*script.Script
	topic *client.Topic
}

func newSequencer(s *script.Script, replicas ...int32) sequencer {
	return sequencer{s, s.ReplicatedTopic("t", replicas, [2]string{"internal.segment.bytes", "1200"}, [2]string{"retention.ms", "-1"})}
}

// send produces the batch with the given sequence number to node. The response's error must equal want. If
// want is nil, the batch's offset must equal its sequence number.
func (s sequencer) send(node int32, acks int16, sequence int32, want *kerr.Error) {
	s.ClientAt(node, "produce", func(c *script.Client) {
		record := client.Record{Timestamp: 1000, Key: []byte{byte(sequence)}, Value: bytes.Repeat([]byte{byte(sequence)}, 299)}
		batch := client.Encode(client.BatchSpec{ProducerID: 7, BaseSequence: sequence}, []client.Record{record})
		c.ProduceTimeout = 3 * time.Second
		var a client.Produced
		c.RetryWhileStale(func() int16 {
			a = c.Produce(s.topic, 0, acks, batch)
			return a.Code
		})
		s.Must(kerr.TypedErrorForCode(a.Code) == want && (want != nil || a.Base == int64(sequence)), checker.ProducerStateMatchesLog,
			"node %d: sequence %d got %s at offset %d, want %v", node, sequence, client.CodeName(a.Code), a.Base, want)
	})
}

// sendEight stores the sequences 0 to 7.
func (s sequencer) sendEight(node int32, acks int16) {
	for sequence := range int32(8) {
		s.send(node, acks, sequence, nil)
	}
}

// retryEight resends the sequences 0 to 7, and expects their original offsets. A leader remembers only the last five
// batches. If it no longer has the segment of the first three, it cannot compare them and must refuse them.
func (s sequencer) retryEight(node int32) {
	s.AwaitLeader(s.topic, node)
	first := s.Node(node).Incarnation().Node.Replicas()[0].Log().Segments()[0].BaseOffset
	for sequence := range int32(8) {
		if sequence < 3 && int64(sequence) < first {
			s.send(node, -1, sequence, kerr.OutOfOrderSequenceNumber)
		} else {
			s.send(node, -1, sequence, nil)
		}
	}
}

// restartWithout stops node, removes the partition's files whose names end in one of the suffixes, and starts
// the node again.
func (s sequencer) restartWithout(node int32, suffixes ...string) {
	s.Stop(node)
	dir, _, _ := script.LocateReplica(s.Node(node), "t-0")
	removed := 0
	for _, in := range s.Node(node).Disk.List(dir + "/t-0") {
		if slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(in.Name, suffix) }) {
			s.Node(node).Disk.RemoveFile(dir + "/t-0/" + in.Name)
			removed++
		}
	}
	s.Must(removed > 0, checker.ProducerStateMatchesLog, "node %d has no %s file", node, suffixes)
	s.Start(node)
}

func overtakenFirstBatch(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		sc.ClientAt(4, "produce while the topic is created", func(c *script.Client) {
			send := func(id int64, sequence int32, want *kerr.Error, what string) {
				batch := script.Batch(c.T.UnixMilli(), client.BatchSpec{ProducerID: id, BaseSequence: sequence}, 1, 10, 0)
				c.Expect(client.ProduceRequest(&client.Topic{Name: "new"}, 0, 9, -1, batch), want, what)
			}
			send(8, 0, kerr.UnknownTopicOrPartition, "the first batch")
			c.Call(wire.CreateAssigned(7, 5*time.Second, "new", [][]int32{{4, 5}}))
			c.Sleep(5 * time.Second)
			send(8, 1, kerr.NotEnoughReplicas, "the second batch")
			send(8, 2, kerr.NotEnoughReplicas, "the third batch")
			for sequence := range int32(3) {
				send(8, sequence, nil, "a retry")
			}
			send(9, 5, nil, "a producer that continues its sequence in the new topic")
		})

		s := newSequencer(sc, 4, 5)
		s.sendEight(4, -1)
		s.send(4, -1, 9, kerr.OutOfOrderSequenceNumber)
		s.Stop(4)
		s.AwaitLeader(s.topic, 5)
		s.send(5, -1, 9, kerr.NotEnoughReplicas) // retriable at first: the new leader must assume that sequence 8 is still on its way
		s.send(5, -1, 9, kerr.OutOfOrderSequenceNumber)
		s.send(5, -1, 8, nil)
	})
}

func gapAtReplacedLeader(r *harness.Run) {
	r.Set("partial.failure.timeout.ms", "600000")
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := newSequencer(sc, 4, 5)
		s.sendEight(4, -1)
		s.Disconnect(4, 1, 2, 3, 5)
		s.AwaitLeader(s.topic, 5)
		s.send(5, -1, 8, nil)
		s.send(5, -1, 9, nil)
		s.send(4, -1, 9, kerr.NotEnoughReplicas) // node 5 does not respond
		s.Reconnect()
		s.Disconnect(4, 1, 2, 3)
		s.send(4, -1, 9, kerr.NotEnoughReplicas) // node 5 knows a later epoch
		s.Reconnect()
		s.send(5, -1, 9, nil)

		s.AwaitISR(s.topic, 2)
		s.Wait(time.Second)
		r.World.Net.RefuseFor(s.Node(5).Name, s.Node(4).Name, time.Minute) // the follower still fetches
		for range 20 {
			s.send(5, -1, 12, kerr.NotEnoughReplicas)
			s.Wait(time.Second)
		}
		stuck := s.Node(5).Incarnation().Node.Stuck()
		s.Must(len(stuck) == 1 && stuck[0].Kind == "producer-check-failed", checker.Liveness, "a producer keeps failing, and the health report has %v", stuck)
		s.Wait(time.Minute)
		s.send(5, -1, 12, kerr.OutOfOrderSequenceNumber)
	})
}

func gapWithOldTimestamps(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := sequencer{sc, sc.ReplicatedTopic("t", []int32{4}, [2]string{"cleanup.policy", "compact"})}
		s.sendEight(4, -1)
		s.send(4, -1, 9, kerr.OutOfOrderSequenceNumber)
		s.Stop(4)
		s.Start(4)
		s.AwaitLeader(s.topic, 4)
		s.send(4, -1, 9, kerr.OutOfOrderSequenceNumber)
		s.send(4, -1, 8, nil)
	})
}

func retriesAfterRestart(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := newSequencer(sc, 4)
		s.sendEight(4, -1)
		s.restartWithout(4, ".producers") // imitate data from Kafka or an earlier release, which write no .producers file
		s.retryEight(4)
	})
}

func retriesAtRebuiltReplica(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := newSequencer(sc, 4, 5)
		s.Stop(5)
		s.sendEight(4, -1)
		s.DeleteRecordsAt(4, s.topic, 8)
		s.PowerOff(4)
		s.Start(4, 5)
		s.AwaitISR(s.topic, 2)
		s.Stop(4)
		s.retryEight(5)
		s.Stop(5)
		s.Start(5)
		s.retryEight(5)
	})
}

func retriesAfterLostSnapshots(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := newSequencer(sc, 4, 5)
		s.sendEight(4, -1)
		s.DeleteRecordsAt(4, s.topic, 8)
		s.restartWithout(5, ".snapshot") // node 5 is a follower
		s.AwaitISR(s.topic, 2)
		s.Stop(4)
		s.retryEight(5)
		s.restartWithout(5, ".snapshot") // node 5 is now the leader
		s.Start(4)
		s.AwaitISR(s.topic, 2)
		s.Wait(time.Second) // let the new ISR reach the leader's metadata
		s.retryEight(5)
		s.Stop(4)
		s.restartWithout(5, ".producers") // the remaining .snapshot file has only the producer's last batch
		s.AwaitLeader(s.topic, 5)
		s.send(5, -1, 4, kerr.NotEnoughReplicas) // its segment is deleted, and only node 4 remembers it
		s.Start(4)
		s.AwaitISR(s.topic, 2)
		s.Wait(time.Second)
		s.retryEight(5) // node 4 remembers the last five

		// No producer writes while the two replicas lose their snapshots in turn.
		s.Stop(4)
		s.restartWithout(5, ".snapshot")
		s.Start(4)
		s.AwaitISR(s.topic, 2)
		s.Wait(time.Second)
		s.restartWithout(4, ".snapshot")
		s.AwaitISR(s.topic, 2)
		s.retryEight(5)

		// A retry arrives while the leader cannot reach the follower that has the producers.
		s.Stop(4)
		s.restartWithout(5, ".snapshot")
		r.World.Net.RefuseFor(s.Node(5).Name, s.Node(4).Name, 5*time.Second) // the follower still fetches
		s.Start(4)
		s.AwaitISR(s.topic, 2)
		s.Wait(time.Second)
		s.send(5, -1, 7, kerr.NotEnoughReplicas)
		s.Wait(5 * time.Second)
		s.retryEight(5)
	})
}

func rebuiltReplicaAwaitsProducers(r *harness.Run) {
	r.Set("log.initial.task.delay.ms", "1000")
	r.Set("log.retention.check.interval.ms", "1000")
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := sequencer{sc, sc.ReplicatedTopic("t", []int32{4, 5},
			[2]string{"internal.segment.bytes", "1200"}, [2]string{"retention.ms", "-1"}, [2]string{"min.insync.replicas", "2"})}
		s.sendEight(4, -1)

		// A reassignment replaces node 5, which alone has the producers. The leader cannot confirm its last epoch either.
		s.Stop(5)
		s.DeleteRecordsAt(4, s.topic, 8)
		s.Until("the last segment is deleted", 20*time.Second, func() bool {
			return s.Node(4).Incarnation().Node.Replicas()[0].Log().Segments()[0].BaseOffset == 8
		})
		s.restartWithout(4, ".snapshot", "leader-epoch-checkpoint")
		s.AwaitLeader(s.topic, 4)
		s.Reassign(s.topic, []int32{4, 6})
		s.Wait(5 * time.Second)
		s.send(4, -1, 7, kerr.NotEnoughReplicas)
		s.Start(5)
		s.Until("the reassignment ends", 20*time.Second, func() bool { return len(s.Partition(s.topic).Replicas) == 2 })
		s.Wait(time.Second)
		s.retryEight(4)

		// The node that has the producers stays down.
		s.Stop(6)
		s.restartWithout(4, ".snapshot")
		s.AwaitLeader(s.topic, 4)
		s.Reassign(s.topic, []int32{4, 5})
		s.Wait(5 * time.Minute)
		s.AwaitISR(s.topic, 2)
		s.send(4, -1, 8, nil)
		s.Start(6)
	})
}

func expiredProducersStayExpired(r *harness.Run) {
	r.Set("producer.id.expiration.ms", "60000")
	r.Set("producer.id.expiration.check.interval.ms", "1000")
	r.Set("replica.fetch.max.bytes", "500")
	script.Cluster(r, script.SixNodes(1), func(sc *script.Script) {
		s := sequencer{sc, sc.ReplicatedTopic("t", []int32{4, 5}, [2]string{"retention.ms", "-1"})}
		expectOne := func(node int32, what string) {
			n := s.Node(node).Incarnation().Node.Replicas()[0].Log().Producers().Count()
			s.Must(n == 1, checker.ProducerStateMatchesLog, "%s has %d producers, want 1", what, n)
		}
		s.Stop(5)
		for id := range int64(100) {
			s.ClientAt(4, "a short-lived producer", func(c *script.Client) {
				c.Write(s.topic, 0, 1, script.Batch(c.T.UnixMilli(), client.BatchSpec{ProducerID: 100 + id}, 1, 10, 0))
			})
		}
		s.Wait(62 * time.Second)
		live := script.Batch(1000, client.BatchSpec{ProducerID: 7}, 1, 10, 0)
		sendLive := func(node int32) {
			s.ClientAt(node, "an active producer with old timestamps", func(c *script.Client) {
				a := c.Produce(s.topic, 0, 1, live)
				s.Must(a.Code == 0 && a.Base == 100, checker.ProducerStateMatchesLog, "got %+v, want offset 100", a)
			})
		}
		sendLive(4)
		s.Start(5)
		s.AwaitISR(s.topic, 2)
		expectOne(5, "a follower that has caught up")
		s.Kill(5)
		s.Start(5)
		s.Wait(5 * time.Second)
		s.AwaitISR(s.topic, 2)
		expectOne(5, "a follower that has replayed its log")
		s.Reassign(s.topic, []int32{6})
		s.AwaitLeader(s.topic, 6)
		s.Wait(time.Second)
		expectOne(6, "a new replica")
		sendLive(6)
	})
}
