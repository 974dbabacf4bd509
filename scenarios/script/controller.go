package script

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// ActiveController returns the active controller, which must exist.
func (s *Script) ActiveController() *harness.Server {
	active := s.Cluster.Controller()
	s.Must(active != nil, checker.Liveness, "there is no active controller")
	return active
}

// CallController runs fn as a client of the active controller's listener.
func (s *Script) CallController(what string, fn func(*Client)) {
	addr := s.ActiveController().Name + ":9093"
	s.Do(what, time.Minute, func(t *task.T, e *client.Env) { s.serve(t, client.OpenAt(t, e, addr), fn) })
}

// OtherVoters returns the ids 1 to 3, which are the usual voters, except that of the given server.
func OtherVoters(but *harness.Server) []int32 {
	return slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == but.ID })
}

// AwaitOtherController waits up to limit until another node than old is the active controller.
func (s *Script) AwaitOtherController(old *harness.Server, limit time.Duration) {
	s.Until("another node leads the quorum", limit, func() bool {
		active := s.Cluster.Controller()
		return active != nil && active != old
	})
}

// MoveController isolates the active controller (the first argument) until another voter leads, and then
// reconnects it. The second argument is the desired winner, or nil. MoveController cannot enforce that choice;
// if another server wins, it waits a second before it returns.
func (s *Script) MoveController(from, to *harness.Server) {
	s.Cut(from.ID, OtherVoters(from)...)
	s.AwaitOtherController(from, 30*time.Second)
	s.Mend(from.ID, OtherVoters(from)...)
	if to == nil || s.Cluster.Controller() != to {
		s.Wait(time.Second)
	}
}

// ProposeISR impersonates the partition's leader, and sends the active controller an AlterPartition request
// with the given ISR. epochs holds the broker epoch of each ISR member.
func (s *Script) ProposeISR(topic *client.Topic, isr []int32, epochs []int64) (code int16) {
	return s.ProposeAlteredISR(topic, isr, epochs, nil)
}

// ProposeAlteredISR is like ProposeISR, but first passes the request to alter(), which may modify it.
func (s *Script) ProposeAlteredISR(
	topic *client.Topic, isr []int32, epochs []int64, alter func(*kmsg.AlterPartitionRequest, *kmsg.AlterPartitionRequestTopicPartition),
) (code int16) {
	p := s.Partition(topic)
	req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: p.Leader, BrokerEpoch: s.Monitor.Quorum.State.Broker(p.Leader).Epoch}
	part := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch}
	for i, id := range isr {
		part.NewEpochISR = append(part.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: epochs[i]})
	}
	if alter != nil {
		alter(req, &part)
	}
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{part}}}
	s.CallController("propose", func(c *Client) { code = c.Code(req) })
	return code
}

// BrokerEpochs returns the current broker epoch of each given node, or -1 for a node that is not registered.
func (s *Script) BrokerEpochs(ids ...int32) (out []int64) {
	s.Monitor.Refresh()
	for _, id := range ids {
		epoch := int64(-1)
		if b := s.Monitor.Quorum.State.Broker(id); b != nil {
			epoch = b.Epoch
		}
		out = append(out, epoch)
	}
	return out
}

// AwaitAnyController waits for an active controller, and returns it.
func (s *Script) AwaitAnyController() *harness.Server {
	return s.AwaitController(func(*harness.Server) bool { return true })
}

// AwaitController waits for an active controller that satisfies the condition, and returns it.
func (s *Script) AwaitController(will func(c *harness.Server) bool) (c *harness.Server) {
	s.Until("the quorum has a leader", 30*time.Second, func() bool {
		c = s.Cluster.Controller()
		return c != nil && c.Up() && will(c)
	})
	return c
}
