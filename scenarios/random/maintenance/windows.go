package maintenance

// This file has the periods in which planned work may slow an operation down. The nodes' events open them.

import (
	"slices"
	"time"

	"seedlog/node/meta"
)

// changeWindow opens when a node begins to stop or applies a change of the metadata, and when a change of a partition is committed.
// An application runs into the change only with its next operation, however late that is.
// So the window closes once every application has finished one that began afterwards.
type changeWindow struct {
	openedAt time.Duration
	// closedAt is 0 while the window is open.
	closedAt time.Duration
	// lastBegan has, for each application that keeps working, when its last finished operation began.
	lastBegan map[string]time.Duration
}

// await makes the window stay open for an application.
func (c *changeWindow) await(application string) {
	if c.lastBegan == nil {
		c.lastBegan = map[string]time.Duration{}
	}
	c.lastBegan[application] = 0
}

func (c *changeWindow) open(now time.Duration) {
	c.openedAt = now
	c.closedAt = 0
}

// finished takes an operation of an application, which ends now.
func (c *changeWindow) finished(application string, began, now time.Duration) {
	if _, awaited := c.lastBegan[application]; !awaited {
		return
	}
	c.lastBegan[application] = began
	for _, last := range c.lastBegan { //order: any that is too old
		if last <= c.openedAt {
			return
		}
	}
	if c.closedAt == 0 {
		c.closedAt = now
	}
}

// closedBefore reports whether the cluster has been steady since the given time.
func (c *changeWindow) closedBefore(at time.Duration) bool { return c.closedAt != 0 && c.closedAt < at }

// staleConnections finds the requests that fail because their connection leads to a process that has ended. A client may keep
// such a connection unused for long after the window of that restart has closed.
type staleConnections struct {
	// stageAt has, by address, when a node last started, stopped or reached another stage.
	stageAt    map[string]time.Duration
	answeredAt map[connection]time.Duration
}

type connection struct{ client, addr string }

func newStaleConnections() staleConnections {
	return staleConnections{map[string]time.Duration{}, map[connection]time.Duration{}}
}

// used takes the outcome of a request, and reports whether its connection was stale.
func (s staleConnections) used(c connection, answered bool, now time.Duration) bool {
	if answered {
		s.answeredAt[c] = now
		return false
	}
	last, open := s.answeredAt[c]
	delete(s.answeredAt, c)
	return open && last < s.stageAt[c.addr]
}

// holdMax is how long a leader waits for an election that the controller has announced, as in
// docs/decisions/0127-planned-leader-changes.md. The election never comes if that controller stops first.
const holdMax = 10 * time.Second

// holdWindows are the periods in which a leader acknowledges a write with acks=1 only once its followers have it. Each opens when
// the leader reads the controller's notice, and closes with the election or after holdMax.
type holdWindows []*hold

type hold struct {
	meta.HandOverNotice
	// offset is the end of the notice's batch in the metadata log, and readAt is 0 until the leader has read that far.
	offset int64
	readAt time.Duration
}

// committed takes a change of the committed metadata.
func (h *holdWindows) committed(d *meta.Delta) {
	for _, notice := range d.HandOvers {
		*h = append(*h, &hold{HandOverNotice: notice, offset: d.To.Offset})
	}
	*h = slices.DeleteFunc(*h, func(x *hold) bool {
		p := d.To.Partition(x.TopicID, x.PartitionID)
		return p == nil || p.Leader != x.Leader
	})
}

// published records that a node applies the metadata up to an offset.
func (h holdWindows) published(node int32, offset int64, now time.Duration) {
	for _, x := range h {
		if x.Leader == node && x.offset <= offset && x.readAt == 0 {
			x.readAt = now
		}
	}
}

// replacesLeader reports whether a reassignment is removing the leader of a partition. That leader begins its hold by itself, when the new
// replicas have nearly caught up. The scenario "copies" checks that it does not begin earlier.
func replacesLeader(image *meta.Image) bool {
	for topic := range image.Topics() {
		if slices.ContainsFunc(topic.Partitions, func(p *meta.Partition) bool { return slices.Contains(p.RemovingReplicas, p.Leader) }) {
			return true
		}
	}
	return false
}

// stoppingNodes has, by node ID, whether the node is in a clean stop.
type stoppingNodes map[int32]bool

// lead reports whether a stopping node still leads a partition. It holds writes from the beginning of its stop, which can outlast
// the change's window if the quorum must first elect a leader.
func (s stoppingNodes) lead(image *meta.Image) bool {
	for topic := range image.Topics() {
		if slices.ContainsFunc(topic.Partitions, func(p *meta.Partition) bool { return s[p.Leader] }) {
			return true
		}
	}
	return false
}

// mayHold reports whether a leader may have held a write that began at the given time.
func (h holdWindows) mayHold(began time.Duration) bool {
	return slices.ContainsFunc(h, func(x *hold) bool { return x.readAt != 0 && began < x.readAt+holdMax })
}
