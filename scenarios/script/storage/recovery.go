package storage

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// corruption damages bytes below a log's recovery point while the node is down. The broker must take that log
// offline without truncating it, and keep serving the other log.
func corruption(r *harness.Run) {
	r.Set("log.flush.offset.checkpoint.interval.ms", "100")
	rng := r.Rand("damage")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		other := s.Topic("other", 1)
		s.Fill(topic, 20)
		s.Fill(other, 3)
		s.Wait(time.Second) // let the broker checkpoint the recovery point
		s.CrashBroker(false)
		const log = "/data/t-0/00000000000000000000.log"
		size, _ := s.Broker.Disk.Size(log)
		at := size/2 + rng.Int64N(size/4) // this position is usually inside a record, where only the CRC can reveal damage
		if rng.IntN(2) == 0 {
			at = size/20*(10+rng.Int64N(5)) + rng.Int64N(16) // damage a batch's offset, length or epoch instead, which the CRC does not cover
		}
		s.Must(s.Broker.Disk.FlipBits(log, at, 0x10), checker.StepsSucceed, "the segment of %d bytes is too short to damage", size)
		s.StartBroker()
		s.Client("read the damaged log", func(c *script.Client) {
			s.ExpectCode(c.Fetch(topic, 0).ErrorCode, kerr.KafkaStorageError, "fetch from the damaged log")
			a := c.Produce(topic, 0, -1, c.Batch(1, 10, 0))
			s.ExpectCode(a.Code, kerr.KafkaStorageError, "produce to the damaged log")
		})
		after, _ := s.Broker.Disk.Size(log)
		s.Must(after == size, checker.RecoveryKeepsPrefix, "the damaged log of %d bytes was truncated to %d", size, after)
		s.Must(s.EndOffset(other) == 6, checker.RecoveryKeepsPrefix, "the undamaged log ends at %d, want 6", s.EndOffset(other))
		// A clean shutdown must not hide the damage.
		s.StopBroker()
		_, marked := s.Broker.Disk.Size("/data/.kafka_cleanshutdown")
		s.Must(!marked, checker.CleanMeansDurable, "the directory of a damaged log was marked as cleanly stopped")
		s.StartBroker()
		after, _ = s.Broker.Disk.Size(log)
		s.Must(after == size, checker.RecoveryKeepsPrefix, "the damaged log of %d bytes was truncated to %d by the second start", size, after)
	})
}

// firstEpoch checks that the first leader epoch is 0, and that recovery after an unclean restart finds it.
func firstEpoch(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		s.Fill(topic, 3)
		epoch := lastEpoch(s, topic)
		s.Must(epoch == 0, checker.EpochsMonotonic, "the first leader epoch is %d, want 0", epoch)
		for i := range 3 {
			s.CrashBroker(true)
			if i == 2 {
				damaged := s.Broker.Disk.FlipBits("/data/t-0/leader-epoch-checkpoint", 0, 0x40)
				s.Must(damaged, checker.StepsSucceed, "there is no leader-epoch-checkpoint to damage")
			}
			s.StartBroker()
			s.Fill(topic, 2)
			next := lastEpoch(s, topic)
			s.Must(next > epoch, checker.EpochsMonotonic, "a restarted broker leads in epoch %d, want one above %d", next, epoch)
			epoch = next
		}
		s.StopAndCheckLogs()
	})
}

// loadingLogs kills a node that installs a metadata snapshot while a partition's log is still loading. The
// installation rewrites the log start checkpoint, which all logs of the directory share. The new file must
// keep the entry of the loading log, or that log's deleted records would return.
func loadingLogs(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "300")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		b := s.Node(6)
		starts := func(s *harness.Server) map[string]int64 {
			return s.Recovery.ReadCheckpoint("/data/log-start-offset-checkpoint")
		}
		topic := s.ReplicatedTopic("t", []int32{6, 5}, [2]string{"internal.segment.bytes", "200"})
		s.Produce(6, topic, -1, 40, nil)
		s.DeleteRecordsAt(6, topic, 7)
		s.Kill(6)
		s.Must(starts(b)["t-0"] == 7, checker.CleanMeansDurable, "the log start offset is %d, but the records below 7 were deleted", starts(b)["t-0"])
		b.Disk.SetRate(simdisk.Slow, 1, func(path string) bool { return strings.HasPrefix(path, "/data/t-0/") })
		loads := s.World.Probes()["loading"]
		b.Start()
		s.Until("it loads", harness.ReadyWithin, func() bool { return s.World.Probes()["loading"] > loads })
		s.Disconnect(6, 1, 2, 3)
		was := starts(b)[oracle.MetadataDir]
		for i := range 6 {
			s.ReplicatedTopic(fmt.Sprintf("more%d", i), []int32{4, 5})
		}
		s.Reconnect()
		s.Until("the node installs a snapshot", harness.ReadyWithin, func() bool { return starts(b)[oracle.MetadataDir] > was })
		s.Must(!b.Ready(), checker.StepsSucceed, "the broker loaded its logs earlier than the scenario needs")
		s.Kill(6)
		b.Disk.SetRate(simdisk.Slow, 0, nil)
		s.Must(starts(b)["t-0"] == 7, checker.CleanMeansDurable,
			"the log start offset is %d after a kill, but the records below 7 were deleted", starts(b)["t-0"])
		s.Start(6)
		s.AwaitEqualLogs(topic, 40)
	})
}

// lastEpoch is the leader epoch of the last batch that can be read.
func lastEpoch(s *script.Script, topic *client.Topic) (epoch int32) {
	s.Client("epoch of "+topic.Name, func(c *script.Client) {
		got := c.Fetch(topic, 0)
		s.Must(len(got.Batches) > 0, checker.StepsSucceed, "the fetch returns no records")
		epoch = got.Batches[len(got.Batches)-1].Epoch
	})
	return epoch
}
