package standby

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/node/mirror"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/client/wire"
)

// survivors are the readers that remember a lost source or a deleted topic. Each must get every record that is written
// after the forced promotion or the undelete.
//
// In an undelete, the source's clicksTopic stands in for the deleted topic, and the records that the mirror lacks at its
// promotion for those that had no backup.
type survivors struct {
	// running is the position of a Java consumer that keeps running, with its leader epoch.
	running *libclient.Cursor
	// commitInDoubt is set if that consumer's commit may arrive after the promotion. The command prevents that by
	// removing the member, and the scenario does not run the command.
	commitInDoubt bool
	// undeletes is not set for a failover, after which a running consumer must restart.
	undeletes bool
}

// readAhead lets a consumer read to the end of the old topic. In an undelete, it also commits while the copy is hidden.
// The result is nil if the consumer got no record.
func readAhead(c, old *session, undeletes bool) *survivors {
	if c.Rand.IntN(4) > 0 { // the copy ends here
		c.manage(c.anyServer(), mirror.Request{Action: mirror.Pause, Topics: []string{clicksTopic}})
	}

	consumer := old.newConsumer(func(*contract.Op) {})
	defer consumer.Close()
	s := &survivors{undeletes: undeletes, running: &libclient.Cursor{Partition: partitionOf(old.topic(clicksTopic), 0)}}
	if !consumer.Seek(c.t, s.running, libclient.Latest) {
		return nil
	}

	// The last poll must have records, because only they give the position an epoch that the consumer validates.
	for range 10 {
		old.produce(old.topic(clicksTopic), 0, client.Uncompressed, client.Record{Timestamp: c.t.UnixMilli()}) // the application may have ended
		if c.sleep(200*time.Millisecond, time.Second) && len(consumer.Receive(c.t, s.running)) > 0 {
			if undeletes {
				s.commit(c)
			}
			return s
		}
	}
	return nil
}

// commit offers the position to every broker, of which one is the group's coordinator.
func (s *survivors) commit(c *session) {
	req := wire.Commit(8, clicksGroup, clicksTopic, s.running.Offset, 0)
	for _, server := range c.site.BrokerNodes {
		if resp := c.call(server, req); resp == nil {
			s.commitInDoubt = true
		} else if succeeded(resp) {
			c.Rec.Failf(checker.CopiedOffsetsSafe, clicksTopic+"-0", "the hidden copy accepts the commit of a position in the deleted topic")
		}
	}
}

// checkEpoch checks that the promotion has raised the leader epoch by the documented margin. A run has too few elections
// to give its readers the epochs of an old cluster.
func checkEpoch(c *session, hidden int32) {
	if now := c.topic(clicksTopic).Partition(0).LeaderEpoch; now-hidden < 1000 {
		c.Rec.Failf(checker.CopiedOffsetsSafe, clicksTopic+"-0", "the leader epoch goes only from %d to %d, which clients may remember", hidden, now)
	}
}

// check writes to the promoted topic before any reader has noticed it, and then lets each reader continue. The topic's
// cleanup must be paused.
func (s *survivors) check(c *session, gapSize int64) {
	// Receive would drop the records of a poll that rewinds, and then reads up to its former position.
	var missing []string
	consumer := c.newConsumer(func(op *contract.Op) {
		for _, r := range op.Records {
			missing = slices.DeleteFunc(missing, func(value string) bool { return value == r.ID })
		}
	})
	defer consumer.Close()
	topic := c.topic(clicksTopic)
	partition := partitionOf(topic, 0)
	start, end := &libclient.Cursor{Partition: partition}, &libclient.Cursor{Partition: partition}
	if !consumer.Seek(c.t, start, libclient.Earliest) || !consumer.Seek(c.t, end, libclient.Latest) {
		return
	}

	own := reuse.New(c.site, clicksTopic, 0, 0)
	own.Excuse = c.excuseShortenedPause
	leader := func(req kmsg.Request) kmsg.Response { return c.call(c.leader(c.topic(clicksTopic), 0), req) }
	if s.running.Offset >= start.Offset {
		own.AddReader(s.running.Offset)
	}
	own.Lose(end.Offset, gapSize)
	own.PollAll(c.t, leader)

	var written []string
	for i := range 1 + c.Rand.IntN(8) {
		value := fmt.Sprint("new-", i)
		if _, ok := own.Write(c.t, leader, -1, value); ok {
			written = append(written, value)
		}
	}
	own.CatchUp(c.t, leader)

	read := func(reader string, at *libclient.Cursor) {
		from := at.Offset
		if from < start.Offset { // it has no offset, or retention had overtaken it before the deletion
			return
		}

		missing = slices.Clone(written)
		c.await(checker.CopiedOffsetsSafe, clicksTopic+"-0", func() string {
			for before := int64(-1); at.Offset != before; {
				before = at.Offset
				consumer.Poll(c.t, at)
			}
			if len(missing) == 0 || c.excuseShortenedPause() {
				return ""
			}
			return fmt.Sprintf("the topic came back with the end %d, and %s at offset %d never gets %v", end.Offset, reader, from, missing)
		})
	}

	if s.undeletes {
		s.running.Partition = partition
		read("a running consumer", s.running)
	}

	if at, ok := consumer.Committed(c.t, clicksGroup, partition); ok && s.commitInDoubt {
		c.excuseOffset(checker.AbandonedRequest)
	} else if ok {
		read("a restarted group", at)
	}
}
