// Package shareclient holds the simulated members of a share group. They record what they do in a queue.History.
// An [Admin] changes the groups meanwhile.
package shareclient

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/queue"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Group is a share group with the partitions that its members consume.
type Group struct {
	ID         string
	Partitions []*Partition
	History    queue.History
	// Now returns the current time together with a new sequence number, which orders the events in History.
	Now func() queue.Moment
}

// Partition is a partition that the group consumes, with the recorded operations on it (queue.Partition).
type Partition struct {
	queue.Partition
	Topic *client.Topic
	Index int32
	// assigned is set once a member has been given the partition. Until then the group coordinator may initialize
	// the partition's share state more than once.
	assigned bool
	// Pending describes why [Member.Drain] could not finish the partition, or is empty.
	Pending string
}

// Add makes the group consume a topic.
func (g *Group) Add(topic *client.Topic) {
	for index := range topic.Partitions {
		p := &Partition{Topic: topic, Index: index}
		p.Name = fmt.Sprintf("%s-%d", topic.Name, index)
		g.Partitions, g.History.Partitions = append(g.Partitions, p), append(g.History.Partitions, &p.Partition)
	}
}

// Find returns one of the group's partitions, or nil.
func (g *Group) Find(topic [16]byte, index int32) *Partition {
	for _, p := range g.Partitions {
		if p.Topic.ID == topic && p.Index == index {
			return p
		}
	}
	return nil
}

func (g *Group) noteAssigned(a *kmsg.ShareGroupHeartbeatResponseAssignment) {
	for _, topic := range a.TopicPartitions {
		for _, index := range topic.Partitions {
			if p := g.Find(topic.TopicID, index); p != nil {
				p.assigned = true
			}
		}
	}
}

// heartbeat sends a ShareGroupHeartbeat, at most once a second. That keeps the member in the group, and makes
// the coordinator initialize the partitions' share state. Members also fetch partitions that are assigned to
// others, which leaders allow, so that all compete for the same records.
func (m *Member) heartbeat(t *task.T) {
	if t.Now() < m.heartbeatAt {
		return
	}
	m.heartbeatAt = t.Now().Add(time.Second)
	req := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: m.Group.ID, MemberID: m.Name, MemberEpoch: m.epoch}
	for _, p := range m.Group.Partitions {
		if p.Index == 0 && m.epoch == 0 {
			req.SubscribedTopicNames = append(req.SubscribedTopicNames, p.Topic.Name)
		}
	}
	if resp, ok := m.coordinator.Ask(t, req); ok && resp.ErrorCode == 0 {
		m.epoch = resp.MemberEpoch
		if resp.Assignment != nil {
			m.Group.noteAssigned(resp.Assignment)
		}
		return
	}
	m.coordinator.Reset()
	m.epoch = 0
	m.heartbeatAt = t.Now().Add(300 * time.Millisecond)
}

// Drain accepts records until each of the group's start offsets has reached the end offset that its partition
// had when Drain began, or until the time is up.
func (m *Member) Drain(t *task.T, within time.Duration) {
	m.open()
	defer m.close(t)
	m.draining = true
	ends := map[*Partition]int64{}
	for until := t.Now().Add(within); t.Now() < until && !t.Stopping(); {
		m.heartbeat(t)
		described := m.readStartOffsets(t)
		pending := false
		for _, p := range m.Group.Partitions {
			if end, known := ends[p]; !known || end < 0 {
				ends[p] = m.listOffset(t, p, -1)
			}
			p.Pending = ""
			if !described || ends[p] < 0 || p.Finished < ends[p] {
				p.Pending = fmt.Sprintf("the start offset is %d, but the log ends at %d", p.Finished, ends[p])
				pending = true
			}
		}
		if !pending {
			break
		}
		for m.round(t) && t.Now() < until {
		}
		t.Sleep(t.Now().Add(500 * time.Millisecond))
	}
	for _, p := range m.Group.Partitions {
		p.Deleted = m.listOffset(t, p, -2)
	}
}

func (m *Member) readStartOffsets(t *task.T) (ok bool) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: m.Group.ID}}}
	resp, ok := m.coordinator.Ask(t, req)
	if !ok || resp.Groups[0].ErrorCode != 0 {
		m.coordinator.Reset()
		return false
	}
	for _, topic := range resp.Groups[0].Topics {
		for _, got := range topic.Partitions {
			if p := m.Group.Find(topic.TopicID, got.Partition); p != nil && got.ErrorCode == 0 {
				p.Finished = got.StartOffset
			}
		}
	}
	return true
}

// listOffset returns the earliest or the latest offset under the group's isolation level, or -1.
func (m *Member) listOffset(t *task.T, p *Partition, timestamp int64) int64 {
	req := wire.ListOffsets(5, p.Topic.Name, p.Index, timestamp)
	if m.Group.History.ReadCommitted {
		req.IsolationLevel = 1
	}
	for range 10 {
		addr, _ := m.Find(t, p.Topic, p.Index)
		if resp, ok := m.Ask(t, addr, req); ok && resp.Topics[0].Partitions[0].ErrorCode == 0 {
			return resp.Topics[0].Partitions[0].Offset
		}
		m.Outdated()
		t.Sleep(t.Now().Add(200 * time.Millisecond))
	}
	return -1
}
