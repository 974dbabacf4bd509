package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"sync"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node"
	"seedlog/node/group"
	"seedlog/node/metrics"
)

const (
	readWait   = time.Second
	readMaxAge = 2 * time.Minute
)

var (
	groupTotal = describe("groups", "Groups that this broker coordinates.", "type", "state")
	shareStart = describe("share_group_start_offset", "A share group's first unfinished offset, on its coordinator.", "group", "topic", "partition")
	shareLag   = describe("share_group_lag_records", "A share group's unfinished offsets, on its coordinator.", "group", "topic", "partition")

	groupMembers          = describeColumn("group_members", "A group's members, on its coordinator.", "group")
	rebalances            = describe("group_rebalances_total", "New assignments of the groups that this broker coordinates.", "type")
	coordinatorPartitions = describe("coordinator_partitions", "A coordinator's partitions that are loading, active or failed.", "coordinator", "state")
	coordinatorQueue      = describe("coordinator_queued_requests", "Requests that wait for the group, transaction or share coordinator.", "coordinator")
)

// groupStates lists the states of each type of group. They are exported as 0 while no group has them, as in Kafka.
var groupStates = map[string][]string{
	"classic":  {"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"},
	"consumer": {"Empty", "Assigning", "Reconciling", "Stable", "Dead"},
	"streams":  {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"},
	"share":    {"Empty", "Stable", "Dead"},
}

// groupOrder decides which groups keep their series when http.metrics.max.series is reached. It is safe for concurrent use.
type groupOrder struct {
	mu    sync.Mutex
	ranks map[string]int // the order in which the present groups were first seen
	next  int
}

// committingFor is how long after its last commit a group counts as in use. Flink commits without members, at each checkpoint.
const committingFor = 15 * time.Minute

// sort puts the groups with members first, and then those that commit, because consoles and anonymous listeners leave any number
// of empty ones. Otherwise the older group comes first, so that one whose consumers have died keeps the series that its alert needs.
func (o *groupOrder) sort(list []group.Summary) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ranks := make(map[string]int, len(list))
	for _, g := range list {
		rank, known := o.ranks[g.Group]
		if !known {
			rank = o.next
			o.next++
		}
		ranks[g.Group] = rank
	}
	o.ranks = ranks
	recently := time.Now().Add(-committingFor).UnixMilli()
	disuse := func(g group.Summary) float64 {
		return oneIf(g.Members == 0) + oneIf(g.Members == 0 && g.LastCommitMs < recently)
	}
	slices.SortStableFunc(list, func(a, b group.Summary) int {
		return cmp.Or(cmp.Compare(disuse(a), disuse(b)), cmp.Compare(ranks[a.Group], ranks[b.Group]))
	})
}

func readGroups(rt *live.Runtime, n *node.Node, order *groupOrder) (list []group.Summary) {
	live.Main(rt, func(t *task.T) { list = n.Groups(t) })
	order.sort(list)
	return list
}

// groupSummaries reports the totals of all groups, and the members of the first maxSeries.
func (s scrape) groupSummaries(t table, list []group.Summary, maxSeries int) {
	counts := map[[2]string]float64{}
	for groupType, states := range groupStates {
		for _, state := range states {
			counts[[2]string{groupType, state}] = 0
		}
	}
	offsets := 0
	reported := map[string]bool{} // after __consumer_offsets has grown, two of its partitions may have the same group
	for i, g := range list {
		counts[[2]string{g.GroupType, g.GroupState}]++
		offsets += g.Offsets
		if i < maxSeries && !reported[g.Group] {
			reported[g.Group] = true
			t.add(groupMembers, groupMembers.row(labelValue(g.Group)), float64(g.Members))
		}
	}

	for labels, count := range counts {
		s.gauge(groupTotal, count, labels[:]...)
	}
	s.single("group_stored_offsets", "Committed offsets that this broker's groups have.", float64(offsets))
	s.gauge(truncated, oneIf(len(list) > maxSeries), "group_members")
}

func (s scrape) coordinators(list []metrics.Coordinator, groups *metrics.Groups) {
	for _, c := range list {
		s.gauge(coordinatorPartitions, float64(c.Loading), c.Name, "loading")
		s.gauge(coordinatorPartitions, float64(c.Active), c.Name, "active")
		s.gauge(coordinatorPartitions, float64(c.Failed), c.Name, "failed")
		s.gauge(coordinatorQueue, float64(c.Queued), c.Name)
	}
	for groupType := range groupStates {
		s.counter(rebalances, float64(groups.Rebalances(groupType).Load()), groupType)
	}
	s.count("group_committed_offsets_total", "Offsets that clients have committed, including those in transactions.", groups.CommittedOffsets.Load())
	s.count("group_deleted_offsets_total", "Offsets that OffsetDelete requests have deleted.", groups.DeletedOffsets.Load())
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
