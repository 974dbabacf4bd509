package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// policies changes the topic policies while other clients create, change and delete topics in every way. Package
// check compares the committed metadata with the policies. The policies would refuse the topics of most other
// workloads, so only a profile enables this one.
type policies struct {
	r   *harness.Run
	ids map[string][16]byte // the last known ID of each topic
}

func (w *policies) Configure(r *harness.Run) {
	if r.Profile.Has(harness.TopicPolicies) {
		w.r = r
		w.ids = map[string][16]byte{}
		r.Set("auto.create.topics.enable", "true")
	}
}

func (w *policies) Setup(r *harness.Run, c *Clients) {
	if w.r == nil {
		return
	}
	repeat(r, c, "policy-changer", 20, w.changePolicy)
	for range 3 {
		repeat(r, c, "topic-changer", 30, w.changeTopic)
	}
}

func (*policies) Check(*harness.Run) {}

// setOrDelete returns a request that usually sets a setting, and sometimes deletes it.
func setOrDelete(rng *rand.Rand, kind kmsg.ConfigResourceType, resource, name, value string) kmsg.Request {
	return wire.ChangeConfig(0, kind, resource, name, oneOf(rng, nil, &value, &value))
}

func (w *policies) changePolicy(t *task.T, e *client.Env, addr string) {
	name := oneOf(e.Rand, config.PolicyMaxPartitions, config.PolicyMinReplicationFactor, config.PolicyMinInsyncReplicas, "min.insync.replicas")
	value := oneOf(e.Rand, "1", "2", "2", "3")
	if e.Rand.IntN(4) == 0 {
		name = oneOf(e.Rand, config.PolicyNamePattern, config.PolicyProtectedPattern)
		value = oneOf(e.Rand, "ruled-1", "ruled-1|ruled-12", "ruled-.")
	}
	e.Once(t, addr, setOrDelete(e.Rand, kmsg.ConfigResourceTypeBroker, "", name, value))
}

func (w *policies) changeTopic(t *task.T, e *client.Env, addr string) {
	name := oneOf(e.Rand, "ruled-1", "ruled-2", "ruled-12")
	if resp, ok := e.Once(t, addr, w.drawRequest(e, name)).(*kmsg.CreateTopicsResponse); ok && resp.Topics[0].ErrorCode == 0 {
		w.ids[name] = resp.Topics[0].TopicID
	}
}

func (w *policies) drawRequest(e *client.Env, name string) kmsg.Request {
	rng := e.Rand
	var replicas []int32
	for _, i := range rng.Perm(len(w.r.BrokerNodes))[rng.IntN(len(w.r.BrokerNodes)):] {
		replicas = append(replicas, w.r.BrokerNodes[i].ID)
	}
	// With the shortest timeout, a change is often committed after its request has timed out.
	timeout := oneOf(rng, time.Millisecond, time.Second, time.Second)
	minISR := fmt.Sprint(1 + rng.IntN(3))
	switch e.Operation("auto-create", "delete-topic", "add-partitions", "reassign", "reset-topic", "alter-topic", "alter-topic", "create", "create") {
	case "auto-create":
		return &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	case "delete-topic":
		return oneOf(rng, wire.DeleteTopic(6, timeout, name), wire.DeleteTopicByID(timeout, w.ids[name]))
	case "add-partitions":
		return wire.CreatePartitions(0, timeout, name, 2+rng.Int32N(3))
	case "reassign":
		return wire.Reassign(timeout, name, oneOf(rng, replicas, replicas, nil), 0)
	case "reset-topic":
		return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}}
	case "alter-topic":
		return setOrDelete(rng, kmsg.ConfigResourceTypeTopic, name, "min.insync.replicas", minISR)
	}
	req := wire.CreateAssigned(7, timeout, name, [][]int32{replicas})
	if rng.IntN(3) > 0 {
		req = wire.CreateTopic(7, timeout, name, oneOf[int32](rng, -1, 1, 3), oneOf(rng, -1, int16(len(replicas))))
	}
	if rng.IntN(2) == 0 {
		req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: &minISR}}
	}
	return req
}
