package standby

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// bulkTopic has a batch that needs longer than any timeout of a mirror or a repair to cross a slow link.
const bulkTopic = "bulk"

// slowLinks ends some runs with a transfer of one large batch, while all links are slow. The transfer must finish. It comes
// after the other checks, because healing a run also restores its bandwidth, and would hide a transfer that never ends.
type slowLinks struct {
	s           *Scenario
	bytesPerSec int64
}

// checkSlowLinks draws whether the run ends with a slow transfer, and of which kind.
func (s *Scenario) checkSlowLinks() {
	rng := s.source.Rand("slow links")
	if rng.IntN(4) > 0 || !s.source.Verdict.OK() {
		return
	}
	l := &slowLinks{s: s, bytesPerSec: harness.LogUniform[int64](rng, 8_000, 16_000)}
	s.do("slow links", pick(rng, l.mirrorBatch, l.repairBatch, l.fetchMetadata))
}

// slowDown limits all links. The small window lets the connections of a link take turns, as TCP does.
func (l *slowLinks) slowDown(c *session) {
	cfg := c.site.World.Net.Config()
	cfg.BytesPerSec = l.bytesPerSec
	cfg.Window = 256 << c.Rand.IntN(3)
	c.site.World.Net.SetConfig(cfg)
	c.site.NoteFault("", "all links slow down to %d bytes/s", l.bytesPerSec)
}

// writeBulk creates bulkTopic in the source, with a large batch in a closed segment. It returns nil if the run has failed.
func (l *slowLinks) writeBulk(c *session) *meta.Topic {
	c = c.at(l.s.source)
	env := *c.Env
	env.Routes = &client.Routes{Bootstrap: []string{c.anyServer().Addr()}}
	size := l.bytesPerSec * (6 + c.Rand.Int64N(4))
	configs := [][2]string{{"internal.segment.bytes", fmt.Sprint(size + 200)}}
	if err := client.Create(c.t, &env, &client.Topic{Name: bulkTopic, Partitions: 1, Replication: 3}, configs); err != nil {
		c.Rec.Failf(checker.StepsSucceed, bulkTopic, "%v", err)
		return nil
	}

	for _, valueBytes := range []int64{size, 200} {
		c.await(checker.Liveness, bulkTopic, func() string {
			topic := c.topic(bulkTopic)
			if topic == nil || !c.produce(topic, 0, client.Uncompressed, client.Record{Timestamp: c.t.UnixMilli(), Value: make([]byte, valueBytes)}) {
				return "a write is not acknowledged"
			}
			return ""
		})
	}
	return c.topic(bulkTopic)
}

// mirrorBatch checks that a new mirror copies the large batch.
func (l *slowLinks) mirrorBatch(c *session) {
	if l.writeBulk(c) == nil {
		return
	}
	l.slowDown(c)

	create := mirror.Request{Action: mirror.Create, Topics: []string{bulkTopic}, Source: sourceName, ReplicationFactor: 3}
	c.await(checker.MirrorsCatchUp, bulkTopic, func() string {
		topic := c.topic(bulkTopic)
		if topic == nil {
			c.manage(c.anyServer(), create)
			return "the mirror does not exist"
		}
		if _, segment := firstBulkSegment(c.leader(topic, 0)); len(segment) == 0 {
			return fmt.Sprintf("the mirror copies nothing at %d bytes/s", l.bytesPerSec)
		}
		return ""
	})
}

// repairBatch damages the large batch in one replica, and checks that the replica gets it back from the others.
func (l *slowLinks) repairBatch(c *session) {
	c = c.at(l.s.source)
	topic := l.writeBulk(c)
	if topic == nil {
		return
	}
	server := c.site.Servers[c.Pick(topic.Partition(0).ISR...)-1]
	path, intact := firstBulkSegment(server)
	if len(intact) == 0 {
		return // the replica has left the ISR, which the published metadata does not show yet
	}

	c.site.BlackBox.Inspector.Stop() // it does not expect damage
	server.Disk.FlipBits(path, int64(len(intact)/2), 1)
	c.site.NoteFault(server.Name, "a bit flips in %s", path)
	l.slowDown(c)
	c.await(checker.Liveness, bulkTopic, func() string {
		const interval = "log.scrub.interval.ms"
		if _, set := c.site.BlackBox.Image.Config(meta.BrokerResource, "").Get(interval); !set {
			c.set(kmsg.ConfigResourceTypeBroker, "", interval, "1000")
		}
		if _, segment := firstBulkSegment(server); !bytes.Equal(segment, intact) {
			return fmt.Sprintf("%s does not repair its log at %d bytes/s", server.Name, l.bytesPerSec)
		}
		return ""
	})
}

// firstBulkSegment returns the path and the contents of a server's first segment of bulkTopic, if it has one.
func firstBulkSegment(s *harness.Server) (path string, contents []byte) {
	for _, dir := range s.Recovery.LogDirs {
		path = dir + "/" + bulkTopic + "-0/00000000000000000000.log"
		if contents, ok := s.Disk.ReadFile(path); ok {
			return path, contents
		}
	}
	return "", nil
}

// fetchMetadata lets a node miss a large batch of metadata, and checks that the node catches up from the log or a snapshot.
func (l *slowLinks) fetchMetadata(c *session) {
	const leaders, followers = "leader.replication.throttled.replicas", "follower.replication.throttled.replicas"
	var replicas []string // of brokers that do not exist, so that nothing is throttled
	for id := 1_000_000; id < 1_003_000; id++ {
		replicas = append(replicas, fmt.Sprint("0:", id))
	}
	value := strings.Join(replicas, ",")
	req := wire.SetConfigs(0, kmsg.ConfigResourceTypeTopic, localTopic, [2]string{leaders, value}, [2]string{followers, value})

	lagging := c.anyServer()
	for _, other := range c.site.Servers {
		c.site.World.Net.Clog(lagging.Name, other.Name)
	}
	c.sleep(time.Second, time.Second) // the leader would answer the node's waiting Fetch at full speed
	c.await(checker.Liveness, localTopic, func() string {
		if to := c.anyServer(); to == lagging || !succeeded(c.call(to, req)) {
			return "a change of the topic's settings fails"
		}
		return ""
	})

	l.slowDown(c)
	c.site.World.Net.HealAll()
	c.await(checker.Liveness, lagging.Name, func() string {
		if setting(l.s.observer.images[lagging], localTopic, leaders) == "" {
			return fmt.Sprintf("the metadata does not catch up at %d bytes/s", l.bytesPerSec)
		}
		return ""
	})
}
