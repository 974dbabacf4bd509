package groupmodel

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/node/internal/share/sharegroup"
	"seedlog/node/internal/share/sharestate"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// Share is the model of share groups (KIP-932).
var Share = model.Model{
	Name: "share-group", Doc: "a share group agrees with the share coordinator on which partitions have state", Run: runShare, Cases: 12,
}

func runShare(t *model.T) {
	h := newShareHost(t)
	member := func() string { return model.Pick(t, "member", []string{"a", "b", "c"}) }
	partitions := func(label string) []int32 { return model.Subset(t, label, 0, 2, 0, 1, 2, 3) }
	ifRunning := func(do func()) func() {
		return func() {
			if len(h.jobs) > 0 {
				do()
			}
		}
	}
	t.Repeat(50, map[string]model.Action{
		"heartbeat": {Weight: 1, Do: func() {
			for _, p := range h.assigned(member()) {
				if _, ok := h.starts()[p]; !ok {
					t.Fatalf("partition %d is assigned without state", p)
				}
			}
		}},
		"leave":        {Weight: 1, Do: func() { h.heartbeat(member(), -1) }},
		"alter":        {Weight: 1, Do: func() { h.alter(5, partitions("partitions")...) }},
		"forget":       {Weight: 1, Do: func() { h.do(group.ShareForget{Ticket: h.ticket("forget"), Group: "g", Topics: []meta.UUID{topicT}}) }},
		"delete":       {Weight: 1, Do: func() { h.deleteGroup() }},
		"complete":     {Weight: 1, Do: ifRunning(func() { h.complete(partitions("failing")...) })},
		"lose results": {Weight: 1, Do: ifRunning(func() { h.store(); h.restart() })},
		"restart":      {Weight: 1, Do: func() { h.restart() }},
		"refuse":       {Weight: 1, Do: func() { h.refuse = kerr.CoordinatorNotAvailable.Code }},
		"wait":         {Weight: 1, Do: func() { h.advance(time.Duration(model.Range(t, "seconds", 1, 50)) * time.Second) }},
	}, nil)
	h.refuse = 0
	for range 4 {
		if h.advance(time.Minute); len(h.jobs) > 0 {
			h.complete()
		}
	}
	initialized, _ := h.ask(group.SharePartitions{Ticket: h.ticket("partitions"), Group: "g"}).([]sharestate.Key)
	h.advance(time.Minute)
	h.expect("unfinished jobs", h.jobs, "[]")
	h.expect("unanswered requests", h.open, "map[]")
	h.expect("stored partitions", len(h.states), fmt.Sprint(len(initialized)))
}

// shareHost runs a group coordinator against a fake share coordinator. The group coordinator's requests to
// initialize or delete share state queue up in jobs, and the model completes them one by one.
type shareHost struct {
	*host
	jobs    []group.ShareJob
	states  map[sharestate.Key]sharestate.Init
	replies map[group.Ticket]any
	epochs  map[string]int32
}

var topicT = meta.UUID{1}

func newShareHost(t *model.T) *shareHost {
	h := &shareHost{host: consumerHost(t), states: map[sharestate.Key]sharestate.Init{}, replies: map[group.Ticket]any{}, epochs: map[string]int32{}}
	h.cfg.Share.AssignmentIntervalMs = 0
	h.shard.SetConfig(h.cfg)
	h.onReply = func(k group.Ticket, msg any) { h.replies[k] = msg }
	h.onFx = func(fx group.Effects) {
		for _, a := range fx.Actions {
			if h.jobs = append(h.jobs, a.(group.ShareJob)); len(h.jobs) > 1 {
				h.t.Fatalf("two jobs run at once: %+v", h.jobs)
			}
		}
	}
	return h
}

// store applies the first pending job to the fake share coordinator's state. The operations on the given
// partitions fail.
func (h *shareHost) store(failing ...int32) group.ShareJobDone {
	done := group.ShareJobDone{Job: h.jobs[0]}
	result := func(k sharestate.Key) *sharestate.Result {
		done.Results = append(done.Results, sharestate.Result{})
		r := &done.Results[len(done.Results)-1]
		if slices.Contains(failing, k.Partition) {
			r.Code = kerr.CoordinatorNotAvailable.Code
		}
		return r
	}
	for _, in := range done.Job.Inits {
		if r, stored := result(in.Key), h.states[in.Key].StateEpoch; in.StateEpoch < stored {
			r.Code, r.StateEpoch = kerr.FencedStateEpoch.Code, stored
		} else if r.Code == 0 {
			h.states[in.Key] = in
		}
	}
	for _, k := range done.Job.Deletes {
		if result(k).Code == 0 {
			delete(h.states, k)
		}
	}
	h.jobs = nil
	return done
}

func (h *shareHost) complete(failing ...int32) { h.do(h.store(failing...)) }

func (h *shareHost) restart() {
	h.jobs = nil
	h.boot()
	h.advance(0)
}

// heartbeat sends a ShareGroupHeartbeat that subscribes to topic "t", and remembers the member epoch of the
// response.
func (h *shareHost) heartbeat(member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	k := h.ticket("heartbeat")
	h.do(group.ShareHeartbeat{Ticket: k, Req: &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}})
	r := h.replies[k].(*kmsg.ShareGroupHeartbeatResponse)
	if h.epochs[member] = max(r.MemberEpoch, 0); r.MemberEpoch > 0 {
		h.expect("the described epoch", h.memberEpochs()[member], fmt.Sprint(r.MemberEpoch))
	}
	return r
}

func (h *shareHost) assigned(member string) (partitions []int32) {
	if a := h.heartbeat(member, h.epochs[member]).Assignment; a != nil && len(a.TopicPartitions) > 0 {
		return a.TopicPartitions[0].Partitions
	}
	return nil
}

func (h *shareHost) alter(offset int64, partitions ...int32) group.Ticket {
	c := group.ShareAlter{Ticket: h.ticket("alter"), Group: "g"}
	for _, p := range partitions {
		c.Starts = append(c.Starts, sharegroup.Start{Topic: topicT, Partition: p, Offset: offset})
	}
	h.do(c)
	return c.Ticket
}

func (h *shareHost) deleteGroup() group.Ticket {
	k := h.ticket("delete")
	h.do(group.Delete{Ticket: k, Group: "g"})
	return k
}

// starts lists the stored start offsets by partition.
func (h *shareHost) starts() map[int32]int64 {
	starts := map[int32]int64{}
	for k, in := range h.states {
		starts[k.Partition] = in.StartOffset
	}
	return starts
}
