package answers

// This file has the causes of errors that are not about a partition's replicas or a coordinator.

import (
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/scenarios/client/asker"
)

// cause reports whether an error may have had its reason at some time during the request.
type cause func(r *result) bool

// refusals lists errors that an API can return, each with its cause.
type refusals map[*kerr.Error]cause

// because gives several errors the same cause.
func because(c cause, errs ...*kerr.Error) refusals {
	list := refusals{}
	for _, err := range errs {
		list[err] = c
	}
	return list
}

// join combines lists. If several have an error, the last one gives its cause.
func join(lists ...refusals) refusals {
	all := refusals{}
	for _, list := range lists {
		maps.Copy(all, list)
	}
	return all
}

// either holds if one of the causes does.
func either(causes ...cause) cause {
	return func(r *result) bool {
		for _, held := range causes {
			if held(r) {
				return true
			}
		}
		return false
	}
}

// defective lists errors that mean that the request itself is wrong. To find the defect would take a copy of the broker's validation,
// so the model clients judge these errors, by the defects that they have put in. Here they are wrong only for an asker, whose requests have none.
func defective(errs ...*kerr.Error) refusals { return because(mayBeDefective, errs...) }

func mayBeDefective(r *result) bool { return !strings.HasPrefix(r.ClientID, asker.ClientID) }

// inMemory lists errors whose cause is neither in a log nor on the wire, such as the phase of a classic group's rebalance. A pure core
// decides on most of them, and its model judges that decision.
func inMemory(errs ...*kerr.Error) refusals {
	return because(func(*result) bool { return true }, errs...)
}

// denied lists errors of authorization. The workload of ACLs judges which requests they hit.
func denied(errs ...*kerr.Error) refusals {
	return because(func(r *result) bool { return r.authorizes() }, errs...)
}

// authorizes reports whether the node enforces ACLs, so that its responses may hide what the client must not see.
func (a *answer) authorizes() bool { return a.node.Config.Authorizer.Enabled }

// unknownTopic holds if the result's topic, or its partition, was missing from the metadata.
func unknownTopic(r *result) bool {
	return r.during.ever(func(image *meta.Image) bool {
		return r.topicIn(image) == nil || (r.IsPartition && r.partitionIn(image) == nil)
	})
}

// unknownTopics are the errors of an API that takes topics by name or by ID.
var unknownTopics = because(unknownTopic, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID)

// topicExists holds if a topic of the result's name was in the metadata. A controller also refuses a topic that it has proposed, but
// it responds only when that proposal is committed.
func topicExists(r *result) bool {
	return r.during.ever(func(image *meta.Image) bool { return image.Topic(r.Topic) != nil })
}

// notReassigning holds if the result's partition had no reassignment.
func notReassigning(r *result) bool {
	return r.partitionEver(func(p *meta.Partition) bool { return !reassigning(p) })
}

func reassigning(p *meta.Partition) bool { return len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 }

// electionNotNeeded holds if the partition had the leader that the election asks for.
func electionNotNeeded(r *result) bool {
	const preferred = 0
	return r.partitionEver(func(p *meta.Partition) bool {
		if r.Request.(*kmsg.ElectLeadersRequest).ElectionType == preferred {
			return p.Leader == p.Replicas[0]
		}
		return p.Leader != meta.NoLeader
	})
}

// electionNeeded holds if the partition lacked its preferred leader, or any leader.
func electionNeeded(r *result) bool {
	return r.partitionEver(func(p *meta.Partition) bool { return p.Leader != p.Replicas[0] })
}

// waited reports whether the request has waited for at least the given time. A node's clock may run a little fast, and its timers round.
func (a *answer) waited(timeout time.Duration) bool {
	return a.Answered.Sub(a.Sent) >= timeout-timeout/50-time.Millisecond
}

// timedOut holds if the request's own timeout has passed.
func timedOut(r *result) bool {
	return r.waited(time.Duration(r.Request.(kmsg.TimeoutRequest).Timeout()) * time.Millisecond)
}

// storeConfigured holds if the node uses an object store, whose failures the checks of tiered storage judge.
func storeConfigured(r *result) bool { return r.node.Config.Tiering.Enabled }

// withoutAuthorizer holds if the node does not enforce ACLs.
func withoutAuthorizer(r *result) bool { return !r.authorizes() }

// lacksOffsetsTopic holds if __consumer_offsets did not exist.
func lacksOffsetsTopic(r *result) bool { return r.during[0].Topic(groups.topic) == nil }
