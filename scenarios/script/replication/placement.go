package replication

import (
	"fmt"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// grownTopic checks that added partitions get the topic's replication factor.
func grownTopic(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("grown", []int32{4, 5, 6})
		s.ClientAt(4, "grow", func(c *script.Client) { c.Succeed(wire.CreatePartitions(3, 10*time.Second, topic.Name, 6)) })
		s.Monitor.Refresh()
		for i := range int32(6) {
			p := s.Monitor.Quorum.State.Find(topic.ID, i)
			s.Must(p != nil && len(p.Replicas) == 3 && len(p.ISR) == 3, checker.ReplicasSpread, "partition %d of a topic with three replicas is %+v", i, p)
		}
		moveBoth(s, topic, []int32{1, 2, 3})
	})
}

// moveBoth reassigns the first two partitions of topic to the replicas in target, with a single request.
func moveBoth(s *script.Script, topic *client.Topic, target []int32) {
	s.ClientAt(4, "move two", func(c *script.Client) {
		resp := c.Call(wire.Reassign(10*time.Second, topic.Name, target, 0, 1))
		for _, part := range resp.Topics[0].Partitions {
			s.ExpectCode(part.ErrorCode, nil, "move two")
		}
	})
	s.Until("both reassignments complete", time.Minute, func() bool {
		s.Monitor.Refresh()
		for i := range int32(2) {
			if p := s.Monitor.Quorum.State.Find(topic.ID, i); p == nil || !slices.Equal(p.Replicas, target) {
				return false
			}
		}
		return true
	})
}

// spreadReplicas checks the controller's replica placement. A partition's replicas are on different nodes and,
// if possible, in different racks. All nodes lead equally many partitions.
func spreadReplicas(r *harness.Run) {
	sh := script.SixNodes(1)
	sh.Racks = 3
	script.Cluster(r, sh, func(s *script.Script) {
		topic := &client.Topic{Name: "spread", Partitions: 12, Replication: 3}
		s.Create(topic)
		s.Monitor.Refresh()
		leads := make(map[int32]int)
		for i := range topic.Partitions {
			p := s.Monitor.Quorum.State.Find(topic.ID, i)
			s.Must(p != nil && len(p.Replicas) == 3, checker.ReplicasSpread, "partition %d is %+v, want three replicas", i, p)
			var racks []string
			for _, id := range p.Replicas {
				racks = append(racks, s.Node(id).Rack)
			}
			slices.Sort(racks)
			s.Must(len(slices.Compact(racks)) == 3, checker.ReplicasSpread, "partition %d is on %v, which cover only the racks %v", i, p.Replicas, racks)
			leads[p.Replicas[0]]++
		}
		for id := int32(1); id <= 6; id++ {
			s.Must(leads[id] == 2, checker.ReplicasSpread, "node %d is the first replica of %d partitions, want 2 of the 12", id, leads[id])
		}
		first := make(map[int32]bool)
		for i := range 12 {
			lone := &client.Topic{Name: fmt.Sprint("lone-", i), Partitions: 1, Replication: 3}
			s.Create(lone)
			s.Monitor.Refresh()
			if p := s.Monitor.Quorum.State.Find(lone.ID, 0); p != nil {
				first[p.Replicas[0]] = true
			}
		}
		s.Must(len(first) > 1, checker.ReplicasSpread, "twelve topics of one partition all have the same first replica")
		skipsFenced(s, 6)
	})
}

// skipsFenced checks that a fenced broker gets no replica while there are enough others.
func skipsFenced(s *script.Script, id int32) {
	s.Kill(id)
	s.Until("the broker is fenced", 20*time.Second, func() bool {
		s.Monitor.Refresh()
		b := s.Monitor.Quorum.State.Broker(id)
		return b != nil && b.Fenced
	})
	topic := &client.Topic{Name: "unfenced", Partitions: 12, Replication: 3}
	s.Create(topic)
	s.Monitor.Refresh()
	for i := range topic.Partitions {
		p := s.Monitor.Quorum.State.Find(topic.ID, i)
		s.Must(p != nil && !slices.Contains(p.Replicas, id), checker.ReplicasSpread,
			"node %d is fenced and five others are not, but partition %d is %+v", id, i, p)
	}
}
