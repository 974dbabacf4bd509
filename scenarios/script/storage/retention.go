package storage

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// produceAged produces one record with the key "k" and the timestamp (now - age). The last argument is the
// expected error, or nil for success.
func produceAged(s *script.Script, topic *client.Topic, age time.Duration, want *kerr.Error) {
	s.Client("produce", func(c *script.Client) {
		r := client.Record{Timestamp: c.T.UnixMilli() - age.Milliseconds(), Key: []byte("k"), Value: make([]byte, 600)}
		a := c.Produce(topic, 0, -1, client.Encode(client.NoProducer, []client.Record{r}))
		s.ExpectCode(a.Code, want, "produce")
	})
}

// expectRetained checks that the log end offset minus the log start offset is in the range [least, most].
func expectRetained(s *script.Script, when string, topic *client.Topic, least, most int64) {
	s.Client("bounds", func(c *script.Client) {
		start, end := c.Bounds(topic)
		retained := start >= 0 && end-start >= least && end-start <= most
		s.Must(retained, checker.ValidLogStart, "%s: %s is [%d, %d), want %d to %d records", when, topic.Name, start, end, least, most)
	})
}

// bytesOnDisk returns the total size of the files of partition 0 whose names end in suffix.
func bytesOnDisk(s *script.Script, topic *client.Topic, suffix string) (n int64) {
	for _, in := range s.Broker.Disk.List("/data/" + topic.Name + "-0") {
		if strings.HasSuffix(in.Name, suffix) {
			n += in.Size
		}
	}
	return n
}

// retentionByTime writes a record every 10 s with a retention of one minute, and checks how many records
// remain. The expected counts for the topics "plain" and "rolled" were measured on Kafka.
func retentionByTime(r *harness.Run) {
	r.Set("log.retention.check.interval.ms", "1000")
	r.Set("log.retention.hours", "1")
	r.Set("log.retention.minutes", "1") // takes precedence over log.retention.hours
	script.Single(r, func(s *script.Script) {
		plain := s.Topic("plain", 1)
		rolled := s.Topic("rolled", 1, [2]string{"segment.ms", "20000"})
		exact := s.Topic("exact", 1, [2]string{"retention.exact.enable", "true"})
		all := []*client.Topic{plain, rolled, exact}
		for n := int64(1); n <= 25; n++ {
			for _, topic := range all {
				produceAged(s, topic, 0, nil)
			}
			s.Wait(1100 * time.Millisecond)
			expectRetained(s, "while writing", plain, n, n)
			expectRetained(s, "while writing", rolled, min(n, 6), 8)
			expectRetained(s, "while writing", exact, min(n, 6), 6)
			stored := bytesOnDisk(s, exact, ".log") * n / max(bytesOnDisk(s, plain, ".log"), 1)
			s.Must(stored <= 13, checker.ValidLogStart, "exact retention keeps %d records on disk, more than twice the retention", stored)
			s.Wait(8900 * time.Millisecond)
		}
		s.Wait(48 * time.Second)
		expectRetained(s, "58 s after the last write", plain, 25, 25)
		s.Wait(4 * time.Second)
		for _, topic := range all {
			expectRetained(s, "62 s after the last write", topic, 0, 0)
		}
		s.AlterConfigs(kmsg.ConfigResourceTypeBroker, "", [2]string{"log.retention.ms", "5000"}) // takes precedence over log.retention.minutes
		produceAged(s, plain, 0, nil)
		s.Wait(7 * time.Second)
		expectRetained(s, "with log.retention.ms", plain, 0, 0)
	})
}

// retentionDefaults checks that retention has Kafka's defaults. Records are kept for 7 days. The first
// retention check runs after 30 s, and later ones every 5 minutes. A deleted segment's files are removed after
// one more minute.
func retentionDefaults(r *harness.Run) {
	const day = 24 * time.Hour
	script.Single(r, func(s *script.Script) {
		old, mixed := s.Topic("old", 1), s.Topic("mixed", 1)
		restamped := s.Topic("restamped", 1, [2]string{"message.timestamp.type", "LogAppendTime"})
		sized := s.Topic("sized", 1, [2]string{"internal.segment.bytes", "1024"}, [2]string{"retention.bytes", "1000"})
		s.Wait(40 * time.Second)
		produceAged(s, old, 8*day, nil)
		produceAged(s, old, -2*time.Hour, kerr.InvalidTimestamp)
		produceAged(s, mixed, 6*day, nil)
		produceAged(s, mixed, 8*day, nil)
		produceAged(s, restamped, 8*day, nil)
		for range 5 {
			produceAged(s, sized, -59*time.Minute, nil)
		}
		s.Wait(285 * time.Second)
		expectRetained(s, "before the check", old, 1, 1)
		s.Wait(10 * time.Second)
		expectRetained(s, "after the check", old, 0, 0)
		expectRetained(s, "after the check", mixed, 2, 2)
		expectRetained(s, "after the check", restamped, 1, 1)
		expectRetained(s, "after the check", sized, 2, 2)
		s.Wait(50 * time.Second)
		s.Must(bytesOnDisk(s, old, ".log.deleted") > 0, checker.ValidLogStart, "the segment was unlinked before file.delete.delay.ms")
		s.Wait(10 * time.Second)
		s.Must(bytesOnDisk(s, old, ".deleted")+bytesOnDisk(s, old, ".log") == 0, checker.ValidLogStart, "the segment is on disk after file.delete.delay.ms")
	})
}

// cleanerScheduling checks that the log cleaner obeys its I/O throttle until the throttle is lifted, and that
// a log which cannot be compacted does not block the compaction of other logs.
func cleanerScheduling(r *harness.Run) {
	r.Set("log.cleaner.io.max.bytes.per.second", "100")
	script.Single(r, func(s *script.Script) {
		settings := [][2]string{{"cleanup.policy", "compact"}, {"internal.segment.bytes", "7000"}}
		bad, good := s.Topic("bad", 1, settings...), s.Topic("good", 1, settings...)
		for range 11 {
			produceAged(s, bad, 0, nil)
			produceAged(s, good, 0, nil)
		}
		full := bytesOnDisk(s, good, ".log")
		compacted := func(topic *client.Topic) bool { return bytesOnDisk(s, topic, ".log") < full/4 }
		const obstacle = "/data/bad-0/00000000000000000000.log.cleaned"
		s.Broker.Disk.WriteFile(obstacle, nil)
		s.Wait(2 * time.Minute)
		s.Must(!compacted(good), checker.CompactionKeepsLatest,
			"%d bytes were compacted within 2 minutes, faster than the throttle of 100 bytes a second allows", full)
		s.AlterConfigs(kmsg.ConfigResourceTypeBroker, "", [2]string{"log.cleaner.io.max.bytes.per.second", "1e9"})
		s.Until("the good log is compacted", 2*time.Second, func() bool { return compacted(good) })
		s.Must(!compacted(bad) && s.World.Probes()["compaction-failed"] > 0, checker.StepsSucceed, "the compaction of the bad log did not fail")
		produceAged(s, bad, 0, nil)
		full *= 2
		s.Broker.Disk.RemoveFile(obstacle)
		s.Until("the bad log is tried again", time.Minute, func() bool { return compacted(bad) })
	})
}
