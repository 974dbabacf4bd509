package storage

import (
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simdisk"
)

// moveReplica asks a broker to move its replica of partition 0 to the given log directory.
func moveReplica(c *script.Client, topic *client.Topic, to string) {
	r := c.Succeed(wire.MoveReplica(2, topic.Name, 0, to))
	c.Must(len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1, checker.KafkaErrorCodes, "AlterReplicaLogDirs for one partition returns %+v", r)
}

// leftoverFolder moves a replica to another log directory, and makes the removal of its old folder fail. It
// then produces more records, and restarts the broker without the new directory. The broker must not serve the
// old folder, which lacks those records.
func leftoverFolder(r *harness.Run) {
	r.Set("log.dirs", strings.Join(script.ThreeDirs, ","))
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		b := s.ServerOn(s.Broker)
		from, to := script.ThreeDirs[1], script.ThreeDirs[2]
		move := func(dir string) {
			s.Client("move", func(c *script.Client) { moveReplica(c, topic, dir) })
			s.Wait(5 * time.Second)
		}
		failOnce := func(prefix string) {
			b.Disk.Arm(&simdisk.Injection{Fault: simdisk.NameError, Match: func(path string) bool { return strings.HasPrefix(path, prefix) }})
		}
		s.Fill(topic, 5)
		move(from)
		failOnce(from + "/t-0 to ")
		move(to)
		s.Fill(topic, 5)
		_, _, logs := script.LocateReplica(b, "t-0")
		failOnce(to + "/meta.properties")
		s.Must(logs == 2, checker.StepsSucceed, "the replica has %d folders, want 2", logs)
		s.CrashAndRestart(false)
		s.Wait(5 * time.Second)
		s.Client("read", func(c *script.Client) {
			got := c.Fetch(topic, 0)
			s.Must(got.ErrorCode != 0, checker.AckedRecordsStay, "a log of 20 acknowledged records is served up to offset %d", got.HighWatermark)
		})
		s.CrashAndRestart(false)
		s.Must(s.EndOffset(topic) == 20, checker.AckedRecordsStay, "a log of 20 acknowledged records ends at %d", s.EndOffset(topic))
	})
}
