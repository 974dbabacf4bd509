package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cluster"
	"seedlog/cmd/seedlogtest"
)

// ledger returns a topic's committed records with their offsets and timestamps, and its settings.
func (s shell) ledger(topic string) string {
	s.t.Helper()
	records := strings.Split(s.expect(0, "", "consume -o start -e --isolation-level read_committed --format json "+topic, ""), "\n")
	slices.Sort(records)
	return strings.Join(records, "\n") + s.expect(0, "", "config describe --topic "+topic, "")
}

// writeOld writes records of ten days ago to partition 0, each in a batch of its own.
func (s shell) writeOld(topic string, count int) {
	cl := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range count {
		r := &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: make([]byte, 1000), Timestamp: time.Now().AddDate(0, 0, -10)}
		s.must(cl.ProduceSync(s.t.Context(), r).FirstErr())
	}
}

func TestDeletedTopicsComeBackUnderRunningConsumersDespiteAKill(t *testing.T) {
	t.Parallel()
	work := t.TempDir()
	d := startDev(t, 1, "-1s", append(tieredSettings(t.TempDir()), backupEnabled, "group.initial.rebalance.delay.ms=0")...)
	s := d.shell()
	s.runAll("topic create other", "topic create compacted -p 2 -c cleanup.policy=compact -c max.message.bytes=7777", "topic create transactional",
		"topic create tiered -c remote.storage.enable=true -c internal.segment.bytes=4000 -c local.retention.bytes=1 -c retention.ms=2000000000")
	s.writeOld("compacted", 20)
	s.writeOld("tiered", 20)
	d.writeTransactions("transactional")
	s.runAll("topic delete-records tiered --partition 0 --offset 2")

	positions, before := map[string]int64{"compacted": 7, "tiered": 5, "transactional": 2}, map[string]string{}
	for topic, offset := range positions {
		s.runAll(fmt.Sprintf("group seek billing --topic %s:0 --to %d", topic, offset))
		before[topic] = s.ledger(topic)
	}
	s.runAll("cluster backup", "topic delete compacted tiered transactional")

	// Without its group's offsets, this consumer would skip all records.
	consumer := s.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("other", "compacted", "tiered", "transactional"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMinAge(50*time.Millisecond), kgo.MetadataMaxAge(100*time.Millisecond))
	eventually(t, "the consumer joins", func() bool { _, generation := consumer.GroupMetadata(); return generation > 0 })

	command := "topic undelete compacted tiered transactional --work-dir " + work
	s.expect(0, "", command+" --dry-run", "cleanup.policy=compact")
	if left, _ := os.ReadDir(work); len(left) > 0 {
		t.Errorf("the dry run leaves %v", left)
	}

	s.runAll("config alter --broker-defaults -c mirror.throttled.rate=1")
	killed := launch(t, seedlogCommand(t.Context(), t, s.args(command)...))
	eventually(t, "the copying begins", func() bool {
		out, _, _ := runSeedlog(t, "", s.args("mirror status")...)
		return strings.Count(out, "@backup") >= 3
	})
	s.expect(1, "", command, "another `seedlog topic undelete` is running")
	killed.Kill()
	s.runAll("config alter --broker-defaults --delete-config mirror.throttled.rate")
	s.expect(0, "", command, "Undeleted compacted, tiered, transactional. Retention applies again in 24h")

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	resumed := map[string]int64{}
	for len(resumed) < len(positions) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if _, seen := resumed[r.Topic]; !seen {
				resumed[r.Topic] = r.Offset
			}
		})
	}
	for topic, offset := range positions {
		if resumed[topic] != offset {
			t.Errorf("the consumer resumes at %v, want %v", resumed, positions)
		}
		if after := s.ledger(topic); after != before[topic] {
			t.Errorf("%s was\n%s\nand is\n%s", topic, before[topic], after)
		}
	}
	if left, _ := os.ReadDir(work); len(left) > 0 || strings.Contains(s.expect(0, "", "config describe --broker-defaults", ""), "undelete") {
		t.Errorf("the command leaves its setting, or %v", left)
	}
	s.expect(0, "new\n", "produce tiered", "offset 20")
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
}

func TestUndeleteReplacesNoTopicAndGuessesNoVersion(t *testing.T) {
	t.Parallel()
	s := startDev(t, 1, "-1s", append(tieredSettings(t.TempDir()), backupEnabled)...).shell()
	command := "topic undelete --work-dir " + t.TempDir() + " "
	s.expect(0, "first\n", "produce orders", "")
	s.runAll("cluster backup", "topic delete orders", "cluster backup")
	s.expect(0, "second\n", "produce orders", "")
	s.expect(1, "", command+"orders@1", "exists, and stays as it is")
	s.prints("consume orders -o start -e", "second\n")

	s.runAll("cluster backup", "topic delete orders")
	s.expect(1, "", command+"orders", "orders@2 has")
	s.expect(1, "", command+"invoices", "has no topic")
	s.expect(2, "", command+"orders@1 orders@2", "once")
	s.expect(2, "", command+"orders --listen 0.0.0.0:0", "--listen")
	s.expect(0, "", command+"orders@1", "Undeleted orders.")
	s.prints("consume orders -o start -e", "first\n")
}

func TestProduceWarnsOfRecordsThatHaveExpired(t *testing.T) {
	t.Parallel()
	s := shell{t, seedlogtest.Start(t).Brokers()[0]}
	s.runAll("topic create plain", "topic create long -c retention.ms=-1", "topic create table -c cleanup.policy=compact",
		"topic create stamped -c message.timestamp.type=LogAppendTime")
	line := fmt.Sprintf(`{"key":"k","value":"v","timestamp":%d}`+"\n", time.Now().AddDate(0, 0, -10).UnixMilli())

	for topic, want := range map[string]int{"plain": 1, "missing": 1, "long": 0, "table": 0, "stamped": 0} {
		_, errs, code := runSeedlog(t, line+line, s.args("produce --input-format json "+topic)...)
		if code != 0 || strings.Count(errs, "has already expired") != want {
			t.Errorf("%s: exit code %d: %s", topic, code, errs)
		}
	}
}
