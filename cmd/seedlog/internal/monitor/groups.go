package monitor

import (
	"strconv"
	"sync"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node"
	"seedlog/node/replica"
)

const (
	readWait   = time.Second
	readMaxAge = 2 * time.Minute
)

var (
	groupTotal  = describe("groups", "Groups that this broker coordinates.", "type", "state")
	groupOffset = describe("group_committed_offset", "A group's committed offset, on its coordinator.", "group", "topic", "partition")
	groupLag    = describe("group_local_lag_records", "A group's lag, for partitions with a replica on its coordinator.", "group", "topic", "partition")
	shareStart  = describe("share_group_start_offset", "A share group's first unfinished offset, on its coordinator.", "group", "topic", "partition")
	shareLag    = describe("share_group_lag_records", "A share group's unfinished offsets, on its coordinator.", "group", "topic", "partition")
)

type topicPartition struct {
	topic     string
	partition int32
}

type committed struct {
	group string
	topicPartition
	offset int64
}

// readOffsets returns the committed offsets of the groups that n coordinates. It adds whole groups, and stops
// once the list has more than `limit` entries.
func readOffsets(rt *live.Runtime, n *node.Node, limit int) (list []committed) {
	live.Main(rt, func(t *task.T) {
		for g := range n.CommittedOffsets(t) {
			group := labelValue(g.Group)
			for _, topic := range g.Topics {
				for _, p := range topic.Partitions {
					if p.Offset >= 0 {
						list = append(list, committed{group, topicPartition{topic.Topic, p.Partition}, p.Offset})
					}
				}
			}
			if len(list) > limit {
				return
			}
		}
	})
	return list
}

// groupCount is the number of groups of one type and state.
type groupCount struct {
	labels [2]string
	count  float64
}

// groupStates lists the states of each type of group. They are exported as 0 while no group has them, as in Kafka.
var groupStates = map[string][]string{
	"classic":  {"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"},
	"consumer": {"Empty", "Assigning", "Reconciling", "Stable", "Dead"},
	"streams":  {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"},
	"share":    {"Empty", "Stable", "Dead"},
}

func readGroups(rt *live.Runtime, n *node.Node) (list []groupCount) {
	counts := map[[2]string]float64{}
	for groupType, states := range groupStates {
		for _, state := range states {
			counts[[2]string{groupType, state}] = 0
		}
	}
	live.Main(rt, func(t *task.T) {
		for _, g := range n.Groups(t) {
			counts[[2]string{g.GroupType, g.GroupState}]++
		}
	})
	for labels, count := range counts {
		list = append(list, groupCount{labels, count})
	}
	return list
}

func (s scrape) groupCounts(list []groupCount) {
	for _, g := range list {
		s.gauge(groupTotal, g.count, g.labels[:]...)
	}
}

// readShareLags returns the lags of a node's share groups. It returns up to limit+1, so that the caller can
// detect truncation.
func readShareLags(rt *live.Runtime, n *node.Node, limit int) (list []node.SharePartitionLag) {
	live.Main(rt, func(t *task.T) { list = n.ShareLags(t, limit+1) })
	return list
}

// backgroundReader calls its function `read` in the background and keeps the last result. A scrape can thus go
// ahead while the group coordinator waits for replication, or while a disk hangs.
type backgroundReader[E any] struct {
	read func() []E

	mu      sync.Mutex
	pending chan struct{} // closed when the read in progress ends
	last    []E
	readAt  time.Time
}

// recent calls r.read. If that takes too long, it returns the previous result.
func (r *backgroundReader[E]) recent() []E {
	r.mu.Lock()
	if r.pending == nil {
		r.pending = make(chan struct{})
		go r.refresh()
	}
	pending := r.pending
	r.mu.Unlock()
	select {
	case <-pending:
	case <-time.After(readWait):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.readAt) > readMaxAge {
		return nil
	}
	return r.last
}

func (r *backgroundReader[E]) refresh() {
	list := r.read()
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.pending)
	r.pending = nil
	r.last = list
	r.readAt = time.Now()
}

func (s scrape) shareGroups(lags []node.SharePartitionLag, maxSeries int) {
	s.gauge(truncated, oneIf(len(lags) > maxSeries), "share_group")
	for _, p := range lags[:min(len(lags), maxSeries)] {
		labels := []string{labelValue(p.Group), labelValue(p.Topic), strconv.Itoa(int(p.Partition))}
		if p.StartOffset >= 0 {
			s.gauge(shareStart, float64(p.StartOffset), labels...)
		}
		if p.Lag >= 0 {
			s.gauge(shareLag, float64(p.Lag), labels...)
		}
	}
}

func (s scrape) groups(offsets []committed, replicas []*replica.Partition, maxSeries int) {
	local := make(map[topicPartition]*replica.Partition, len(replicas))
	for _, p := range replicas {
		local[topicPartition{p.Topic(), p.Key().Partition}] = p
	}
	s.gauge(truncated, oneIf(len(offsets) > maxSeries), "group")
	for _, o := range offsets[:min(len(offsets), maxSeries)] {
		labels := []string{o.group, labelValue(o.topic), strconv.Itoa(int(o.partition))}
		s.gauge(groupOffset, float64(o.offset), labels...)
		if p := local[o.topicPartition]; p != nil {
			s.gauge(groupLag, float64(max(p.Log().HighWatermark()-o.offset, 0)), labels...)
		}
	}
}
