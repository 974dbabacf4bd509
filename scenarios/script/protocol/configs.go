package protocol

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/script"
)

// missedSettings changes settings while a broker is isolated, so that it learns of them only from a metadata
// snapshot. Its existing replica must apply the new values.
func missedSettings(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "1000")
	installed := false
	r.OnEvent = func(s *harness.Server, e event.Event) {
		installed = installed || (s.ID == 6 && e.Name() == "metadata-snapshot-installed")
	}
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		set := s.ReplicatedTopic("set", []int32{6}, [2]string{"max.message.bytes", "60"})
		removed := s.ReplicatedTopic("removed", []int32{6}, [2]string{"max.message.bytes", "60"})
		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, set.Name, [2]string{"max.message.bytes", "1000"})
		s.Wait(time.Second)
		s.Produce(6, set, -1, 1, nil)
		s.Produce(6, removed, -1, 1, kerr.MessageTooLarge)
		s.Disconnect(6, 1, 2, 3)
		s.ClientAt(4, "alter", func(c *script.Client) {
			c.Alter(kmsg.ConfigResourceTypeTopic, set.Name, [2]string{"max.message.bytes", "60"})
			c.Alter(kmsg.ConfigResourceTypeTopic, removed.Name, [2]string{"max.message.bytes", "1000"})
		})
		for i := range 20 {
			s.CreateAnyTopic(fmt.Sprint("more-", i))
		}
		installed = false
		s.Reconnect()
		s.Until("the leader's snapshot is installed", time.Minute, func() bool { return installed })
		s.AwaitLeader(set, 6)
		s.AwaitLeader(removed, 6)
		s.Wait(5 * time.Second)
		s.Produce(6, set, -1, 1, kerr.MessageTooLarge)
		s.Produce(6, removed, -1, 1, nil)
	})
}

// manySettings checks that the broker refuses a value too long for a DescribeConfigs response. It must also
// refuse a request with so many settings that other nodes could not fetch the resulting metadata batch.
func manySettings(r *harness.Run) {
	const name, topic, broker = "follower.replication.throttled.replicas", kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1)
		long := strings.Repeat("1:1,", 5000) + "1:1"
		s.Client("append to a long list", func(c *script.Client) {
			s.ExpectCode(changeConfigs(c, topic, "t", kmsg.IncrementalAlterConfigOpSet, long, name), nil, "set")
			more := "2:" + strings.Repeat("2", 20000)
			s.ExpectCode(changeConfigs(c, topic, "t", kmsg.IncrementalAlterConfigOpAppend, more, name), kerr.InvalidConfig, "append")
			// Version 3 is the last with 16-bit string lengths.
			got := c.Call(wire.DescribeTopicConfigs(3, "t", name)).Resources[0].Configs
			unchanged := len(got) == 1 && got[0].Value != nil && *got[0].Value == long
			s.Must(unchanged, checker.KafkaErrorCodes, "DescribeConfigs does not return the list that was set")
		})
		s.Client("delete settings that do not exist", func(c *script.Client) {
			var names []string
			for i := range 9000 {
				names = append(names, strconv.Itoa(i))
			}
			id := strings.Repeat("0", 20000) + "1"
			s.ExpectCode(changeConfigs(c, broker, id, kmsg.IncrementalAlterConfigOpDelete, "", names...), kerr.PolicyViolation, "delete")
		})
	})
}

// changeConfigs applies one operation to each of the named settings of a resource.
func changeConfigs(c *script.Client, kind kmsg.ConfigResourceType, resource string, op kmsg.IncrementalAlterConfigOp, value string, names ...string) int16 {
	req := wire.SetConfigs(1, kind, resource)
	for _, name := range names {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op}
		if op != kmsg.IncrementalAlterConfigOpDelete {
			change.Value = &value
		}
		req.Resources[0].Configs = append(req.Resources[0].Configs, change)
	}
	return c.Code(req)
}

// changedSettings checks that an open log applies altered settings.
func changedSettings(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		limited := s.Topic("limited", 1)
		s.Client("set a limit and delete it", func(c *script.Client) {
			limit := func(kind kmsg.ConfigResourceType, resource, name string, op kmsg.IncrementalAlterConfigOp, want int16) {
				s.ExpectCode(changeConfigs(c, kind, resource, op, "60", name), nil, "alter")
				a := c.Produce(limited, 0, -1, c.Batch(1, 100, 0))
				s.Must(a.Code == want, checker.MetadataMatchesLog, "after %v of %s=60 for %q a larger batch got %s",
					op, name, resource, client.CodeName(a.Code))
			}
			tooLarge := kerr.MessageTooLarge.Code
			set := kmsg.IncrementalAlterConfigOpSet
			unset := kmsg.IncrementalAlterConfigOpDelete
			limit(kmsg.ConfigResourceTypeTopic, "limited", "max.message.bytes", set, tooLarge)
			limit(kmsg.ConfigResourceTypeTopic, "limited", "max.message.bytes", unset, 0)
			limit(kmsg.ConfigResourceTypeBroker, "1", "message.max.bytes", set, tooLarge)
			limit(kmsg.ConfigResourceTypeBroker, "1", "message.max.bytes", unset, 0)
		})
		topic, plain := s.Topic("t", 1), s.Topic("plain", 1)
		s.Fill(topic, 3)
		s.Fill(plain, 3)
		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, "t", [2]string{"flush.messages", "1"}, [2]string{"internal.segment.bytes", "2000"})
		s.AlterConfigs(kmsg.ConfigResourceTypeBroker, "", [2]string{"log.flush.interval.messages", "1"})
		s.Fill(topic, 20)
		s.Fill(plain, 1)
		rolled := s.SegmentCount("/data/t-0")
		s.Must(rolled > 2, checker.MetadataMatchesLog, "the log has %d segments after segment.bytes became 2000, want more than 2", rolled)
		s.Broker.Disk.SetPower(script.LoseAll)
		s.CrashAndRestart(true)
		s.Must(s.EndOffset(topic) == 46, checker.AckedRecordsStay, "46 records were acknowledged, the last 40 under flush.messages=1; the log ends at %d",
			s.EndOffset(topic))
		s.Must(s.EndOffset(plain) == 8, checker.MetadataMatchesLog,
			"8 records were acknowledged, the last 2 under the broker's log.flush.interval.messages=1; the log ends at %d", s.EndOffset(plain))
	})
}

// setting returns a topic's override of a setting, or "".
func setting(s *script.Script, topic, name string) (value string) {
	s.Client("settings of "+topic, func(c *script.Client) {
		got := c.Succeed(wire.DescribeTopicConfigs(1, topic, name)).Resources[0]
		if len(got.Configs) == 1 && got.Configs[0].Source == kmsg.ConfigSourceDynamicTopicConfig {
			value = *got.Configs[0].Value
		}
	})
	return value
}

// topicSettings checks that a topic's settings last exactly as long as the topic, whether they are in the
// metadata log or in a snapshot.
func topicSettings(r *harness.Run) {
	r.Set("metadata.log.max.record.bytes.between.snapshots", "300")
	script.Single(r, func(s *script.Script) {
		s.Topic("t", 1, [2]string{"retention.ms", "1234567"})
		for i := range 8 {
			s.Topic(fmt.Sprintf("other%d", i), 1)
		}
		for i := range 2 {
			got := setting(s, "t", "retention.ms")
			s.Must(got == "1234567", checker.MetadataMatchesLog, "retention.ms is %q after %d restarts, want 1234567", got, i)
			s.CrashAndRestart(false)
		}
		s.Client("delete", func(c *script.Client) { c.Delete("t") })
		s.Topic("t", 1)
		got := setting(s, "t", "retention.ms")
		s.Must(got == "", checker.FilesMatchTopicID, "a new topic has its predecessor's retention.ms=%s", got)
		s.Wait(time.Second) // wait for the next snapshot, which triggers the deletion of older ones
		var snapshots []string
		for _, info := range s.Broker.Disk.List("/data/" + oracle.MetadataDir) {
			if strings.HasSuffix(info.Name, ".checkpoint") {
				snapshots = append(snapshots, info.Name)
			}
		}
		// Two snapshots are kept, and the last crash may have prevented the deletion of a third.
		s.Must(len(snapshots) <= 3, checker.MetadataMatchesLog, "old metadata snapshots are not deleted: %v", snapshots)
	})
}
