package controllermodel

// This file has the overrides that depend on other state: on the topic policy, and on a mirror's source.

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/config"
	"seedlog/node/controller/controllertest"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/node/mirror/link"
	"seedlog/sim/model"
)

// setOverride sets one setting, or deletes it if the value is 0. It returns the error code.
func (m *admin) setOverride(k meta.ConfigResource, name string, value int) int16 {
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: new(strconv.Itoa(value))}
	if value == 0 {
		c = kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}
	}
	resp := m.do(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceType(k.Type), ResourceName: k.Name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c}},
	}})
	return resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
}

// override returns a resource's own value of a setting, or 0.
func (m *admin) override(k meta.ConfigResource, name string) int {
	text, _ := m.image.Config(k.Type, k.Name).Get(name)
	n, _ := strconv.Atoi(text)
	return n
}

// changeUnderPolicy changes the min.insync.replicas of a topic and of the cluster, while a policy sets a lower limit. Exactly
// the changes that lower a value to below the limit are refused. The policy ends afterwards, because it would refuse the other topics.
func (m *admin) changeUnderPolicy() {
	cluster := meta.ConfigResource{Type: meta.BrokerResource}
	topic := meta.ConfigResource{Type: meta.TopicResource, Name: "ruled"}
	if m.image.Topic(topic.Name) == nil {
		m.do(controllertest.CreateTopic(topic.Name, 1, 1))
	}
	limit := model.Range(m.t, "policy", 1, 3)
	m.expectCode(m.setOverride(cluster, config.PolicyMinInsyncReplicas, limit), nil)

	for range 4 {
		inherited := m.override(cluster, minISRName)
		k := model.Pick(m.t, "resource", []meta.ConfigResource{topic, topic, cluster})
		value := model.Range(m.t, "value", 1, 3)
		if k == topic && m.t.OneIn(3, "delete") {
			value = 0
		}
		was, is := cmp.Or(m.override(k, minISRName), inherited), cmp.Or(value, inherited)
		m.expectCode(m.setOverride(k, minISRName, value), refusal(is < was && is < limit, kerr.PolicyViolation))
	}

	m.expectCode(m.setOverride(cluster, config.PolicyMinInsyncReplicas, 0), nil)
	m.settings[cluster][minISRName] = strconv.Itoa(m.override(cluster, minISRName))
}

// followOverrides changes the overrides of a mirror's source, and sometimes those of the mirror. The mirror must have the
// operator's value if there is one, and otherwise the source's.
func (m *admin) followOverrides() {
	const ofOperator = 100 // no source has this value
	names := []string{"flush.ms", "segment.jitter.ms", "index.interval.bytes"}
	k := meta.ConfigResource{Type: meta.TopicResource, Name: "follower"}
	c := link.Change{Kind: link.Create, Topic: k.Name}
	if m.image.Topic(k.Name) != nil {
		c = link.Of(m.image, k.Name).Change(link.Follow)
		if m.t.OneIn(5, "operator") {
			m.expectCode(m.setOverride(k, model.Pick(m.t, "setting", names), ofOperator), nil)
		}
	}

	c.Origin = mirror.Pattern{Source: "s", ClusterID: "source", ReplicationFactor: 1}
	c.Partitions = 1
	c.AllOwn = true
	c.Own = map[string]string{}
	want := make([]int, len(names))
	for i, name := range names {
		want[i] = model.Range(m.t, name, 0, 2)
		if want[i] > 0 {
			c.Own[name] = strconv.Itoa(want[i])
		}
		if m.override(k, name) == ofOperator {
			want[i] = ofOperator
		}
	}

	m.do(link.Request(1, m.image.Broker(1).Epoch, []link.Change{c}))
	for i, name := range names {
		if got := m.override(k, name); got != want[i] {
			m.t.Fatalf("the mirror has %s=%d, want %d; the source has %v", name, got, want[i], c.Own)
		}
	}
}
