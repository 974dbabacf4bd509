package script

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/history"
	"seedlog/scenarios/client"
)

// ReplicatedTopic creates a topic with one partition that has the given replicas. It waits until the first
// replica leads and all replicas are in the ISR.
func (s *Script) ReplicatedTopic(name string, replicas []int32, configs ...[2]string) *client.Topic {
	topic := s.Create(&client.Topic{Name: name, Partitions: 1, Replication: int16(len(replicas)), Assignment: [][]int32{replicas}}, configs...)
	s.Until(name+" is led by its first replica", 20*time.Second, func() bool {
		p := s.Partition(topic)
		own := s.Node(replicas[0]).Replica(name, 0)
		leads := p != nil && own != nil && p.Leader == replicas[0] && own.Leads(p.LeaderEpoch)
		return leads && len(p.ISR) == len(replicas) && len(s.LogEnds(topic)) == len(replicas)
	})
	return topic
}

// Partition returns the topic's partition 0 from the committed metadata, or nil.
func (s *Script) Partition(topic *client.Topic) *cluster.Partition {
	s.Monitor.Refresh()
	return s.Monitor.Quorum.State.Find(topic.ID, 0)
}

// LogEnds returns each replica's log end offset, by node id.
func (s *Script) LogEnds(topic *client.Topic) map[int32]int64 {
	s.Monitor.Refresh()
	return s.Monitor.Replicas.Ends(topic.Name + "-0")
}

// AwaitEqualLogs waits until all replicas of partition 0 have the same batches and the given log end offset.
func (s *Script) AwaitEqualLogs(topic *client.Topic, end int64) {
	equal := s.Within(30*time.Second, func() bool {
		p := s.Partition(topic)
		if p == nil || s.Monitor.Replicas.Differ(p) != "" || len(p.ISR) != len(p.Replicas) {
			return false
		}
		return s.LogEnds(topic)[p.Replicas[0]] == end
	})
	s.Must(equal, checker.Liveness, "%s: want equal replicas that end at %d, but they end at %v in %+v", topic.Name, end, s.LogEnds(topic), s.Partition(topic))
}

// AwaitLogEnd waits until a node's replica of partition 0 has the given log end offset.
func (s *Script) AwaitLogEnd(id int32, topic *client.Topic, end int64) {
	s.Until(fmt.Sprintf("node %d replicates %d records", id, end), 10*time.Second, func() bool { return s.LogEnds(topic)[id] == end })
}

// AwaitLeader waits until one of the given nodes leads the topic's partition 0.
func (s *Script) AwaitLeader(topic *client.Topic, by ...int32) {
	s.Until(topic.Name+" has the expected leader", 30*time.Second, func() bool { return slices.Contains(by, s.Partition(topic).Leader) })
}

// AwaitNoLeader waits until the topic's partition 0 has no leader.
func (s *Script) AwaitNoLeader(topic *client.Topic) {
	s.Until(topic.Name+" has no leader", 20*time.Second, func() bool { return s.Partition(topic).Leader == -1 })
}

// AwaitReplicas waits until no reassignment of partition 0 is in progress, and it has the given replicas.
func (s *Script) AwaitReplicas(topic *client.Topic, limit time.Duration, replicas ...int32) {
	s.Until(fmt.Sprint(topic.Name, " has the replicas ", replicas), limit, func() bool {
		p := s.Partition(topic)
		return len(p.Adding)+len(p.Removing) == 0 && slices.Equal(p.Replicas, replicas)
	})
}

// AwaitISR waits until the ISR has n members.
func (s *Script) AwaitISR(topic *client.Topic, n int) {
	reached := s.Within(40*time.Second, func() bool { return len(s.Partition(topic).ISR) == n })
	s.Must(reached, checker.Liveness, "%s: want an ISR of %d in %+v", topic.Name, n, s.Partition(topic))
	s.Wait(200 * time.Millisecond) // let the leader learn of the change
}

// Produce sends n single-record batches for partition 0 to node id. The last argument is the error that each
// must get, or nil for success.
func (s *Script) Produce(id int32, topic *client.Topic, acks int16, n int, want *kerr.Error) {
	s.ClientAt(id, "produce", func(c *Client) {
		c.ProduceTimeout = 10 * time.Second
		for i := range n {
			s.Rec.Note(0, "%s: record %d of %d with acks=%d", topic.Name, i, n, acks)
			var a client.Produced
			c.RetryWhileStale(func() int16 {
				a = c.Produce(topic, 0, acks, c.Batch(1, 20, i))
				return a.Code
			})
			if a.Code == 0 && acks == -1 && s.Monitor != nil {
				s.Monitor.Acknowledged(topic.Name+"-0", a.Base+1)
			}
			s.ExpectCode(a.Code, want, "produce")
		}
	})
}

// HighWatermark fetches from a node at an offset. It returns the high watermark and the number of records
// read.
func (s *Script) HighWatermark(id int32, topic *client.Topic, from int64) (hw int64, records int) {
	s.ClientAt(id, "fetch", func(c *Client) {
		var got Fetched
		var asked history.Stamp
		c.RetryWhileStale(func() int16 {
			asked = s.Rec.Stamp()
			got = c.Fetch(topic, from)
			return got.ErrorCode
		})
		s.ExpectCode(got.ErrorCode, nil, "fetch")
		s.Node(id).ReportedHighWatermark(topic, got.HighWatermark, asked)
		hw = got.HighWatermark
		for _, b := range got.Batches {
			records += int(b.Count)
		}
	})
	return hw, records
}

// FetchAt fetches partition 0 from a node once. The result may be an error code.
func (s *Script) FetchAt(id int32, topic *client.Topic, from int64) (got Fetched) {
	s.ClientAt(id, "fetch", func(c *Client) { got = c.Fetch(topic, from) })
	return got
}

// AwaitHighWatermark waits until a node reports the wanted high watermark.
func (s *Script) AwaitHighWatermark(id int32, topic *client.Topic, want int64) {
	var hw int64
	reached := s.Retry(60, 500*time.Millisecond, func() bool {
		hw, _ = s.HighWatermark(id, topic, 0)
		return hw == want
	})
	s.Must(reached, checker.FetchCarriesOffsets, "the high watermark of %s is %d, want %d", topic.Name, hw, want)
}
