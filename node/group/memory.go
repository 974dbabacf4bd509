package group

import "github.com/twmb/franz-go/pkg/kmsg"

// Counter is a number that the coordinators of several __consumer_offsets partitions (see Shard) share. Add
// returns the new value.
type Counter interface{ Add(delta int64) int64 }

const memorySetting = "group.coordinator.memory.max.bytes"

// The estimated fixed memory of each kind of object, in bytes. Strings and payloads are counted separately.
const (
	groupBytes    = 1536
	memberBytes   = 640
	protocolBytes = 96
	topicBytes    = 32
	offsetBytes   = 192
)

// memoryWarnEveryMs limits the rate of MemoryExhausted events.
const memoryWarnEveryMs = 60_000 //fixed: a pure core has no runtime

// charge adds bytes to the shard's memory estimate, and returns the total of all shards.
func (s *Shard) charge(bytes int64) int64 {
	s.bytes += bytes
	if s.cfg.Memory == nil {
		return s.bytes
	}
	return s.cfg.Memory.Add(bytes)
}

// MemoryBytes returns the shard's part of Config.Memory.
func (s *Shard) MemoryBytes() int64 { return s.bytes }

// hasRoom reports whether memory use can grow by the given number of bytes within Config.MemoryMaxBytes.
// Existing groups and members (newcomer is false) may exceed that limit by a quarter, so that they can still
// rebalance and commit. Replaying the log is not subject to the limit.
func (s *Shard) hasRoom(group string, growth int64, newcomer bool) bool {
	limit := s.cfg.MemoryMaxBytes
	if !newcomer {
		limit = saturatingAdd(limit, limit/4)
	}
	used := s.charge(0)
	if growth <= 0 || limit == 0 || used+growth <= limit {
		return true
	}
	if s.now.Mono >= s.warnAt {
		s.warnAt = s.after(memoryWarnEveryMs)
		s.emit(MemoryExhausted{group, used, s.cfg.MemoryMaxBytes})
	}
	return false
}

// measure updates g's part of the shard's memory estimate. That excludes its offsets, which are counted
// separately.
func (s *Shard) measure(g *group) {
	var bytes int64
	if s.groups[g.id] == g {
		bytes = g.size()
	}
	s.charge(bytes - g.bytes)
	g.bytes = bytes
}

// size estimates the memory of g without its offsets.
func (g *group) size() int64 {
	pendingBytes := len(g.pendingJoin) * (memberBytes + g.longestPending)
	bytes := int64(groupBytes + len(g.id) + len(g.protocolType) + len(g.durable) + len(g.subscribed)*topicBytes + pendingBytes)
	for _, m := range g.members {
		bytes += m.bytes()
	}
	for _, h := range g.cores {
		bytes += h.Bytes()
	}
	return bytes
}

func (m *member) bytes() int64 {
	n := memberBytes + len(m.id) + len(m.clientID) + len(str(m.instance))
	for _, p := range m.protocols {
		n += protocolBytes + len(p.name) + len(p.metadata)
	}
	return int64(n)
}

func (s *Shard) joinHasRoom(g *group, c Join, ps []protocol) bool {
	growth := (&member{id: c.Req.MemberID, clientID: c.ClientID, instance: c.Req.InstanceID, protocols: ps}).bytes()
	old := g.byID[c.Req.MemberID]
	if c.Req.InstanceID != nil {
		old = g.byID[g.static[*c.Req.InstanceID]]
	}
	if old != nil {
		growth -= old.bytes()
	}
	return s.hasRoom(g.id, growth, old == nil)
}

func (s *Shard) assignmentHasRoom(g *group, req *kmsg.SyncGroupRequest) bool {
	growth := 0
	for _, a := range req.GroupAssignment {
		growth += len(a.MemberAssignment)
	}
	return g.state != CompletingRebalance || s.hasRoom(g.id, int64(growth), false)
}

func (s *Shard) commitHasRoom(req *kmsg.OffsetCommitRequest, pending bool) bool {
	g := s.groups[req.Group]
	growth := int64(0)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			growth += offsetSize(t.Topic, str(p.Metadata))
			if g != nil && !pending {
				growth -= g.offsetSize(topicPartition{t.Topic, p.Partition})
			}
		}
	}
	return s.hasRoom(req.Group, growth, g == nil)
}

func offsetSize(topic, metadata string) int64 { return int64(offsetBytes + len(topic) + len(metadata)) }

// offsetSize returns the estimated memory of the group's committed offset for tp, or 0 if there is none.
func (g *group) offsetSize(tp topicPartition) int64 {
	if o, ok := g.offsets[tp]; ok {
		return offsetSize(tp.topic, o.Metadata)
	}
	return 0
}
