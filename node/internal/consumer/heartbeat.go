package consumer

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/config"
	"seedlog/node/internal/acl"
)

// Member epochs with a special meaning in a heartbeat.
const (
	EpochJoin        = 0
	epochLeave       = -1
	epochStaticLeave = -2 // the instance will come back within its session
)

// Client is where a request comes from.
type Client struct {
	ID, Host string
	Subject  acl.Subject
}

// CheckHeartbeat checks what does not depend on the group.
func CheckHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest, settings config.ConsumerGroups) *Error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	long := func(s string) bool { return len(s) > math.MaxInt16 }
	texts := []*string{&req.Group, &req.MemberID, req.InstanceID, req.RackID, req.SubscribedTopicRegex}
	joins := req.MemberEpoch == EpochJoin
	problem := ""
	switch {
	case blank(&req.MemberID) && (req.Version >= 1 || req.MemberEpoch > 0 || req.MemberEpoch == epochLeave):
		problem = "The member id is empty."
	case blank(&req.Group):
		problem = "The group id is empty."
	case blank(req.InstanceID):
		problem = "The instance id is empty."
	case blank(req.RackID):
		problem = "The rack id is empty."
	case slices.ContainsFunc(req.SubscribedTopicNames, long) || slices.ContainsFunc(texts, func(s *string) bool { return s != nil && long(*s) }):
		problem = "An id, a topic name or the regular expression is longer than 32767 bytes."
	case joins && req.RebalanceTimeoutMillis == -1:
		problem = "A joining member must send its rebalance timeout."
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		problem = "A joining member must send an empty list of owned partitions."
	case joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		problem = "A joining member must send topic names or a regular expression."
	case req.MemberEpoch == epochStaticLeave && req.InstanceID == nil:
		problem = "Member epoch -2 needs an instance id."
	case req.MemberEpoch < epochStaticLeave:
		problem = "The member epoch is below -2."
	case req.ServerAssignor != nil && !slices.Contains(config.SplitList(settings.Assignors), *req.ServerAssignor):
		return Errorf(kerr.UnsupportedAssignor, "Assignor %s is not among group.consumer.assignors (%s).", *req.ServerAssignor, settings.Assignors)
	default:
		return nil
	}
	return Errorf(kerr.InvalidRequest, "%s", problem)
}

// Heartbeat decides a checked heartbeat of the member id. After an error the records of the change
// must be discarded.
func (c *Change) Heartbeat(id string, from Client, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *Error) {
	resp := &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, MemberID: &id, MemberEpoch: req.MemberEpoch}
	if req.MemberEpoch < 0 {
		return resp, c.leave(id, req)
	}
	owned := reportedPartitions(req)
	if err := c.admit(id, req, owned); err != nil {
		return nil, err
	}
	sub := c.subscriptionOf(id)
	sub.merge(from, req)
	if expr := sub.regex(); expr != "" && c.regexes[expr] == 0 {
		if _, err := compile(expr); err != nil {
			return nil, Errorf(kerr.InvalidRegularExpression, "Cannot subscribe to `%.200s`: %v.", expr, err)
		}
	}
	c.offerViewer(sub.regex(), viewer{id, from.Subject})
	before := c.currents[id].assigned
	c.update(id, &sub, owned)
	m := c.currents[id]
	resp.MemberEpoch, resp.HeartbeatIntervalMillis = m.epoch, c.env.Settings.HeartbeatIntervalMs
	// A client sends all fields when it joins and when it may have missed a response.
	full := req.RebalanceTimeoutMillis != -1 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && owned != nil
	if full || !maps.Equal(before, m.assigned) {
		resp.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
		for _, t := range m.assigned.byTopic() {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return resp, nil
}

// merge takes over the fields that a heartbeat has; a client omits those that have not changed.
func (m *Subscription) merge(from Client, req *kmsg.ConsumerGroupHeartbeatRequest) {
	m.ClientID, m.ClientHost, m.ClassicMemberMetadata = from.ID, from.Host, nil
	m.InstanceID = cmp.Or(req.InstanceID, m.InstanceID)
	m.RackID = cmp.Or(req.RackID, m.RackID)
	m.ServerAssignor = cmp.Or(req.ServerAssignor, m.ServerAssignor)
	m.SubscribedTopicRegex = cmp.Or(req.SubscribedTopicRegex, m.SubscribedTopicRegex)
	if req.SubscribedTopicNames != nil {
		m.SubscribedTopicNames = sortedSet(req.SubscribedTopicNames)
	}
	if req.RebalanceTimeoutMillis != -1 {
		m.RebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
}

func reportedPartitions(req *kmsg.ConsumerGroupHeartbeatRequest) partitions {
	if req.Topics == nil {
		return nil
	}
	owned := partitions{}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			owned[partition{t.TopicID, index}] = 0
		}
	}
	return owned
}

// admit makes room for a joining member, or fences a known one by its epoch.
func (c *Change) admit(id string, req *kmsg.ConsumerGroupHeartbeatRequest, owned partitions) *Error {
	if req.MemberEpoch != EpochJoin {
		return cmp.Or(c.identify(id, req.InstanceID), c.checkEpoch(id, req.MemberEpoch, owned))
	}
	switch holder := c.holderOf(req.InstanceID); {
	case holder == "" || holder == id:
		return c.checkSize(id)
	case c.currents[holder].epoch != epochStaticLeave && !c.members[holder].IsClassic():
		return Errorf(kerr.UnreleasedInstanceID, "Instance id %s is still in use by member %s.", *req.InstanceID, holder)
	default:
		c.replace(holder, id)
		return nil
	}
}

func (c *Change) checkSize(id string) *Error {
	if limit := int(c.env.Settings.MaxSize); c.members[id] == nil && c.Size() >= limit {
		return Errorf(kerr.GroupMaxSizeReached, "The group is full: group.consumer.max.size is %d.", limit)
	}
	return nil
}

// identify checks that a member exists and holds the instance id that it names.
func (g *Group) identify(id string, instance *string) *Error {
	switch holder := g.holderOf(instance); {
	case instance != nil && holder == "":
		return Errorf(kerr.UnknownMemberID, "Group %s has no instance %s.", g.id, *instance)
	case instance != nil && holder != id:
		return Errorf(kerr.FencedInstanceID, "Instance id %s now belongs to member %s.", *instance, holder)
	case g.members[id] == nil:
		return Errorf(kerr.UnknownMemberID, "Group %s has no member %s.", g.id, id)
	}
	return nil
}

// checkEpoch also accepts the previous epoch from a member that missed one response and owns
// nothing that it should not.
func (g *Group) checkEpoch(id string, epoch int32, owned partitions) *Error {
	m := g.currents[id]
	foreign := func(p partition) bool { return !m.assigned.has(p) }
	if epoch == m.epoch || epoch < m.epoch && epoch == m.previous && owned != nil && !owned.any(foreign) {
		return nil
	}
	return Errorf(kerr.FencedMemberEpoch, "The member's epoch is %d, not %d. It must give up its partitions and join again.", m.epoch, epoch)
}

func (c *Change) leave(id string, req *kmsg.ConsumerGroupHeartbeatRequest) *Error {
	if err := c.identify(id, req.InstanceID); err != nil {
		return err
	}
	if req.MemberEpoch == epochLeave {
		c.Remove(id)
		return nil
	}
	m := c.currents[id]
	c.putCurrent(id, current{epochStaticLeave, m.previous, stable, m.assigned.at(0), nil})
	return nil
}
