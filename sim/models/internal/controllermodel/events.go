package controllermodel

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/node/meta"
)

// reported holds the events of one change of the metadata that the change has not explained yet.
type reported struct {
	*world
	events []event.Event
}

// checkEvents compares the controller's events with the two images of a delta, by the meanings in docs/events.md.
// Alerts and the metrics of elections rest on those events.
func (w *world) checkEvents(d *meta.Delta) {
	r := reported{world: w}
	controller.Events(d, func(e event.Event) {
		w.t.Reach(e.Name())
		r.events = append(r.events, e)
	})

	for _, f := range meta.SupportedFeatures().WithMirrors() {
		if from, to := d.From.Feature(f.Name), d.To.Feature(f.Name); from != to {
			r.take(controller.FeatureLevel{Feature: f.Name, From: from, To: to})
		}
	}
	for id := int32(1); id <= brokers; id++ {
		r.explainBroker(d.From.Broker(id), d.To.Broker(id))
	}
	for t := range d.To.Topics() {
		for id, now := range t.Partitions {
			if old := d.From.Partition(t.ID, int32(id)); old != nil && old != now {
				r.explainReplicas(t.Name, int32(id), old, now)
				r.explainLeader(t.Name, int32(id), old, now)
			}
		}
	}
	if len(r.events) > 0 {
		w.t.Fatalf("no change of the metadata explains the events %+v", r.events)
	}
}

// take removes and returns the event that equals want.
func (r *reported) take(want event.Event) event.Event {
	for i, e := range r.events {
		if e.Name() == want.Name() && fmt.Sprint(e) == fmt.Sprint(want) {
			r.events = slices.Delete(r.events, i, i+1)
			return e
		}
	}
	r.t.Fatalf("the events %+v do not include %+v", r.events, want)
	return nil
}

func (r *reported) explainBroker(old, now *meta.Broker) {
	if now == nil {
		if old != nil {
			r.take(controller.BrokerState{What: "broker-unregistered", ID: old.ID, Epoch: old.Epoch})
		}
		return
	}

	want := controller.BrokerState{What: "broker-registered", ID: now.ID, Epoch: now.Epoch}
	if old != nil && old.Epoch == now.Epoch {
		want.DirsLost = len(old.LogDirs) - len(now.LogDirs)
		switch {
		case old.Fenced != now.Fenced:
			want.What = map[bool]string{true: "broker-fenced", false: "broker-unfenced"}[now.Fenced]
		case now.InControlledShutdown && !old.InControlledShutdown:
			want.What = "broker-stopping"
		case want.DirsLost == 0:
			return
		}
	}
	r.take(want)
}

func (r *reported) explainReplicas(topic string, id int32, old, now *meta.Partition) {
	if !slices.Equal(old.ISR, now.ISR) || !slices.Equal(old.ELR, now.ELR) {
		stayed := len(within(old.ISR, now.ISR))
		r.take(controller.ISRAltered{
			Topic: topic, Partition: id, Epoch: now.PartitionEpoch, ISR: now.ISR, ELR: now.ELR, Left: len(old.ISR) - stayed, Joined: len(now.ISR) - stayed,
		})
	}

	want := controller.Reassignment{Topic: topic, Partition: id, Replicas: now.Replicas, Adding: now.AddingReplicas, Removing: now.RemovingReplicas}
	switch {
	case slices.Equal(old.AddingReplicas, now.AddingReplicas) && slices.Equal(old.RemovingReplicas, now.RemovingReplicas):
		return
	case !reassigning(old):
		want.What = "reassignment-begun"
	case !reassigning(now) && slices.Equal(now.Replicas, target(old)):
		want.What = "reassignment-completed"
	case !reassigning(now) && slices.Equal(now.Replicas, origin(old)):
		want.What = "reassignment-cancelled"
	default:
		want.What = "reassignment-replaced"
	}
	r.take(want)
}

func (r *reported) explainLeader(topic string, id int32, old, now *meta.Partition) {
	if old.Leader == now.Leader {
		return
	}
	want := controller.LeaderChanged{Topic: topic, Partition: id, Leader: now.Leader, Previous: old.Leader, LeaderEpoch: now.LeaderEpoch}
	if b := r.image.Broker(old.Leader); b != nil {
		want.Planned = b.InControlledShutdown
	} else if old.Leader < 0 && len(old.LastKnownELR) > 0 {
		want.Previous = old.LastKnownELR[0]
	}
	want.How = r.electionKind(old, now)

	got := r.take(want).(controller.LeaderChanged)
	r.t.Reach(got.How)
	if warns := got.How == "unclean" || got.How == "last-known" || (got.How == "none" && !got.Planned); warns != (got.Level() == event.Warn) {
		r.t.Fatalf("%+v has the level %v", got, got.Level())
	}
	if got.How == "elr" && got.Leader != got.Previous {
		i := slices.IndexFunc(r.events, func(e event.Event) bool { return e.Name() == "last-leader-replaced" })
		if i < 0 {
			r.t.Fatalf("no warning follows %+v", got)
		}
		r.take(r.events[i])
	}
}

// electionKind returns the kind of an election by the table in docs/internals/failure-detection.md. It goes by the request
// and by what the new leader was before. The controller goes by the recovery state that the election has set, so a wrong
// state shows here too.
func (r *reported) electionKind(old, now *meta.Partition) string {
	if now.Leader < 0 {
		return "none"
	}

	inSync := slices.Contains(old.ISR, now.Leader)
	switch req := r.request.(type) {
	case *kmsg.ElectLeadersRequest:
		if req.ElectionType == askPreferred && slices.Contains(now.Replicas, old.Leader) {
			return "preferred"
		}
	case *kmsg.AlterPartitionRequest: // the successor must come from the ISR that the leader proposes
		inSync = true
	}

	inELR := slices.Contains(old.ELR, now.Leader)
	continuesELR := len(old.ELR) > 0 && old.LastLeader() == now.Leader && now.LeaderRecoveryState == 0
	recovered := old.LeaderRecoveryState == 0

	// Without ELR, a lost directory is judged when its broker registers. Replicas that are added to the leaderless partition
	// afterwards can copy nothing, so the member still counts as the only replica when it reports its new directory.
	_, reportsDir := r.request.(*kmsg.AssignReplicasToDirsRequest)
	replicated := len(old.Replicas) > 1 && (len(origin(old)) > 1 || r.elrEnabled() || !reportsDir)
	_, forced := r.request.(*kmsg.ElectLeadersRequest) // an operator also gives up the lost directory of a sole replica
	switch {
	case inSync && doubted(old):
		return "last-known"
	case (inSync || inELR) && recovered && (replicated || forced) && !r.dirOnline(old, now.Leader):
		return "unclean"
	case inSync && now.Leader == now.Replicas[0] && slices.Contains(now.ISR, old.Leader):
		return "preferred"
	case inSync:
		return "online"
	case (inELR || continuesELR) && recovered:
		return "elr"
	case slices.Contains(old.LastKnownELR, now.Leader) && len(old.ISR)+len(old.ELR) == 0:
		return "last-known"
	}
	return "unclean"
}
