package source

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/mirror"
)

// Metadata asks any broker about the given topics, or about all topics if the list is nil.
func (c *Cluster) Metadata(t *task.T, topics []string, until clock.Instant) (_ *plan.View, failure *plan.Failure) {
	for _, addr := range c.candidates(t.Now()) {
		v, f := c.metadataFrom(t, addr, topics, until)
		if f == nil {
			c.learn(v)
			return v, nil
		}
		if failure == nil || failure.Condition == mirror.Unreachable {
			failure = f
		}
		if t.Now() >= until {
			break
		}
	}
	return nil, failure
}

// metadataFrom asks the broker at addr for metadata. It uses at most half of the remaining time, so that the
// caller can try another broker if this one hangs.
func (c *Cluster) metadataFrom(t *task.T, addr string, topics []string, until clock.Instant) (*plan.View, *plan.Failure) {
	req := &kmsg.MetadataRequest{Version: 12}
	if topics != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(topics))
	}
	for i := range topics {
		req.Topics[i].Topic = &topics[i]
	}
	resp, f := c.do(t, addr, req, 4, t.Now().Add(until.Sub(t.Now())/2)) // versions below 4 could auto-create missing topics
	if f != nil {
		return nil, f
	}
	v := plan.NewView(resp.(*kmsg.MetadataResponse))
	if len(v.Brokers) == 0 {
		return nil, plan.Failf(mirror.Unreachable, "%s knows no running broker", addr)
	}
	return v, nil
}

// Survey asks every broker in v about the topics.
func (c *Cluster) Survey(t *task.T, v *plan.View, topics []string, until clock.Instant) plan.Survey {
	survey, ids := plan.Survey{}, slices.Sorted(maps.Keys(v.Brokers))
	views := InParallel(t, ids, func(t *task.T, id int32) *plan.View {
		own, _ := c.metadataFrom(t, v.Brokers[id], topics, until) // ignore a failure: Survey.Confirms reports any ISR member that did not respond
		return own
	})
	for i, own := range views {
		if own != nil {
			survey[ids[i]] = own
		}
	}
	return survey
}

// Settings holds a source topic's effective values of the settings that [link.Followed] lists. It omits any
// value that Seedlog does not accept.
type Settings struct {
	Values map[string]string
	// Hidden is set if the source does not grant DescribeConfigs on the topic.
	Hidden  bool
	Failure *plan.Failure
}

// Settings reads the settings of topics that exist in v. Brokers can have different defaults, so it always asks
// the leader of a topic's first partition.
func (c *Cluster) Settings(t *task.T, v *plan.View, topics []string, until clock.Instant) map[string]Settings {
	out, byAddr := map[string]Settings{}, map[string][]kmsg.DescribeConfigsRequestResource{}
	for _, topic := range topics {
		route, f := v.Route(topic, 0)
		if out[topic] = (Settings{Failure: cmp.Or(f, omitted())}); f == nil {
			byAddr[route.Addr] = append(byAddr[route.Addr], kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: link.Followed(),
			})
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(byAddr)) {
		resp, f := c.do(t, addr, &kmsg.DescribeConfigsRequest{Version: 4, Resources: byAddr[addr]}, 0, until)
		if f != nil {
			for _, r := range byAddr[addr] {
				out[r.ResourceName] = Settings{Failure: f}
			}
			continue
		}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			out[r.ResourceName] = readSettings(&r)
		}
	}
	return out
}

// DeleteRetentionMs asks a partition's leader for delete.retention.ms. If the source does not reveal the setting,
// it returns the given default.
func (c *Cluster) DeleteRetentionMs(t *task.T, r plan.Route, dflt int64) (int64, *plan.Failure) {
	const name = "delete.retention.ms"
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: r.Topic, ConfigNames: []string{name}}
	resp, f := c.do(t, r.Addr, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{resource}}, 0, clock.Never)
	if f != nil || len(resp.(*kmsg.DescribeConfigsResponse).Resources) != 1 {
		return 0, cmp.Or(f, omitted())
	}
	s := readSettings(&resp.(*kmsg.DescribeConfigsResponse).Resources[0])
	if ms, err := strconv.ParseInt(s.Values[name], 10, 64); err == nil {
		return ms, s.Failure
	}
	return dflt, s.Failure
}

func omitted() *plan.Failure {
	return &plan.Failure{Condition: mirror.Unreadable, Detail: "the source's response is incomplete"}
}

// settingMaxBytes limits the length of a setting's value that is copied from the source. Any sensible value is
// far shorter.
const settingMaxBytes = 64

func readSettings(r *kmsg.DescribeConfigsResponseResource) Settings {
	if r.ErrorCode == kerr.TopicAuthorizationFailed.Code {
		return Settings{Hidden: true}
	}
	s := Settings{Values: map[string]string{}, Failure: plan.Refusal(r.ErrorCode)}
	for _, e := range r.Configs {
		if e.Value != nil && len(*e.Value) <= settingMaxBytes && slices.Contains(link.Followed(), e.Name) && config.CheckTopic(e.Name, *e.Value) == nil {
			s.Values[e.Name] = *e.Value
		}
	}
	return s
}

// Bound selects an offset of a partition.
type Bound uint8

// The bounds of a log. LogEnd includes records that were acknowledged with acks=1 and are not replicated yet.
const (
	LogStart Bound = iota
	HighWatermark
	LogEnd
)

// Offset is one result of [Cluster.Offsets].
type Offset struct {
	Value   int64
	Failure *plan.Failure
}

// Offsets asks the source's leaders for the offset that bound selects in each partition. The results are in
// the order of the routes.
func (c *Cluster) Offsets(t *task.T, routes []plan.Route, bound Bound, until clock.Instant) []Offset {
	type name struct {
		topic     string
		partition int32
	}
	byAddr, results, failures := map[string][]plan.Route{}, map[name]Offset{}, map[string]*plan.Failure{}
	for _, r := range routes {
		byAddr[r.Addr] = append(byAddr[r.Addr], r)
	}
	for _, addr := range slices.Sorted(maps.Keys(byAddr)) {
		resp, f := c.do(t, addr, offsetsRequest(byAddr[addr], bound), 1, until)
		if failures[addr] = f; f != nil {
			continue
		}
		for _, topic := range resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range topic.Partitions {
				if p.Offset >= 0 || p.ErrorCode != 0 {
					results[name{topic.Topic, p.Partition}] = Offset{p.Offset, plan.Refusal(p.ErrorCode)}
				}
			}
		}
	}
	out := make([]Offset, len(routes))
	for i, r := range routes {
		var ok bool
		if out[i], ok = results[name{r.Topic, r.Partition}]; !ok {
			out[i].Failure = cmp.Or(failures[r.Addr], omitted())
		}
	}
	return out
}

func offsetsRequest(routes []plan.Route, bound Bound) *kmsg.ListOffsetsRequest {
	const consumer, debuggingConsumer, latest, earliest = -1, -2, -1, -2
	req, timestamp := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: consumer}, int64(latest)
	switch bound {
	case LogStart:
		timestamp = earliest
	case LogEnd:
		req.ReplicaID = debuggingConsumer
	}
	slices.SortStableFunc(routes, func(a, b plan.Route) int { return cmp.Compare(a.Topic, b.Topic) })
	for i, r := range routes {
		if i == 0 || routes[i-1].Topic != r.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: r.Topic})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: r.Partition, CurrentLeaderEpoch: r.LeaderEpoch, Timestamp: timestamp})
	}
	return req
}
