package source

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/mirror"
)

const (
	// offsetFetchBatches is the first version of OffsetFetch that takes several groups.
	offsetFetchBatches = 8
	// groupsPerRequest and partitionsPerRequest limit one OffsetFetch.
	groupsPerRequest     = 100
	partitionsPerRequest = 10_000
)

// Commit is a group's committed offset in the source.
type Commit struct {
	Topic     string
	Partition int32
	Offset    int64
	Metadata  string
}

// GroupQuery selects committed offsets.
type GroupQuery struct {
	// Wanted selects the groups. Several tasks call it at once.
	Wanted func(group string) bool
	// Stable, if not nil, restricts the query to these mirrors, and makes it fail while a transaction has pending
	// offsets for them.
	Stable []*link.Link
}

// groupOffsets collects the offsets that one coordinator has.
type groupOffsets struct {
	commits map[string][]Commit
	failure *plan.Failure
}

// GroupOffsets returns committed offsets by group. After a failure, the result has the groups that could be read.
func (c *Cluster) GroupOffsets(t *task.T, v *plan.View, q GroupQuery, until clock.Instant) (all map[string][]Commit, failure *plan.Failure) {
	all = map[string][]Commit{}
	read := func(t *task.T, id int32) groupOffsets { return c.coordinatorOffsets(t, v.Brokers[id], q, until) }
	for _, own := range InParallel(t, slices.Sorted(maps.Keys(v.Brokers)), read) {
		failure = cmp.Or(failure, own.failure)
		for _, group := range slices.Sorted(maps.Keys(own.commits)) {
			if _, twice := all[group]; twice {
				all[group], failure = nil, plan.Failf(mirror.Unreachable, "two brokers of the source coordinate the group %.100q", group)
			} else {
				all[group] = own.commits[group]
			}
		}
	}
	return all, failure
}

func (c *Cluster) coordinatorOffsets(t *task.T, addr string, q GroupQuery, until clock.Instant) groupOffsets {
	resp, f := c.do(t, addr, &kmsg.ListGroupsRequest{Version: 4}, 0, until)
	if f != nil {
		return groupOffsets{failure: f}
	}
	list := resp.(*kmsg.ListGroupsResponse)
	out := groupOffsets{map[string][]Commit{}, plan.Refusal(list.ErrorCode)}
	var groups []string
	for _, g := range list.Groups {
		if g.ProtocolType != "share" && q.Wanted(g.Group) {
			groups = append(groups, g.Group)
		}
	}
	for len(groups) > 0 {
		req := q.request(groups)
		resp, f := c.do(t, addr, req, 2, until)
		if f != nil {
			out.failure = f
			break
		}
		groups = groups[out.read(req, resp.(*kmsg.OffsetFetchResponse)):]
	}
	return out
}

// request returns an OffsetFetch for the first few groups. In older versions, it covers only the first.
func (q GroupQuery) request(groups []string) *kmsg.OffsetFetchRequest {
	req := &kmsg.OffsetFetchRequest{Version: offsetFetchBatches, Group: groups[0], RequireStable: q.Stable != nil}
	var topics []kmsg.OffsetFetchRequestGroupTopic
	size := 1
	for _, l := range q.Stable {
		indexes := make([]int32, len(l.Partitions))
		for i := range indexes {
			indexes[i] = int32(i)
		}
		size += len(indexes)
		topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: l.Name, Partitions: indexes})
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: l.Name, Partitions: indexes})
	}
	for _, group := range groups[:min(len(groups), groupsPerRequest, 1+partitionsPerRequest/size)] {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1, Topics: topics})
	}
	return req
}

// read adds the offsets of a response, and returns how many groups the request has covered.
func (o *groupOffsets) read(req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) int {
	if resp.Version < offsetFetchBatches {
		o.check(req.Group, resp.ErrorCode)
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				o.add(req.Group, topic.Topic, kmsg.OffsetFetchResponseGroupTopicPartition(p))
			}
		}
		return 1
	}
	if len(resp.Groups) != len(req.Groups) {
		o.failure = omitted()
	}
	for _, g := range resp.Groups {
		o.check(g.Group, g.ErrorCode)
		for _, topic := range g.Topics {
			for _, p := range topic.Partitions {
				o.add(g.Group, topic.Topic, p)
			}
		}
	}
	return len(req.Groups)
}

func (o *groupOffsets) add(group, topic string, p kmsg.OffsetFetchResponseGroupTopicPartition) {
	if o.check(group, p.ErrorCode); p.ErrorCode == 0 && p.Offset >= 0 {
		o.commits[group] = append(o.commits[group], Commit{topic, p.Partition, p.Offset, *cmp.Or(p.Metadata, new(string))})
	}
}

func (o *groupOffsets) check(group string, code int16) {
	if f := plan.Refusal(code); f != nil && code != kerr.GroupIDNotFound.Code {
		o.failure = plan.Failf(f.Condition, "group %.100q: %s", group, f.Detail)
	}
}
