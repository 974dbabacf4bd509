package answers

// This file judges whether a broker has seen a change before it confirms it. Its client can then use a new topic or grant at once.
// Package promise judges whether the change is committed.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/node/security/acl"
	"seedlog/scenarios/observers/wiretap"
)

// leastPatience is how long a broker whose metadata lags waits for a change at least, in a seed with the shortest task.Timeout.
const leastPatience = 400 * time.Millisecond

// requireSeen checks that some metadata which the node has had during the request shows a change.
func (a *answer) requireSeen(subject wiretap.Subject, shows func(*meta.Image) bool) {
	seen := a.during.ever(func(image *meta.Image) bool { return image.Offset <= a.node.published && shows(image) })
	gaveUp := a.waited(leastPatience) || a.node.Stopping() || a.node.DiskHasFailed()
	a.requireRight(subject, unless(seen || gaveUp, "the node's own metadata does not show the change yet"))
}

func topicsCreated(a *answer, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 && !req.ValidateOnly {
			a.requireSeen(wiretap.Subject{Topic: t.Topic}, func(image *meta.Image) bool { return image.Topic(t.Topic) != nil })
		}
	}
}

// topicsDeleted leaves out the versions before 6, which do not tell the deleted topic from a new one of its name.
func topicsDeleted(a *answer, _ *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 && resp.Version >= 6 {
			a.requireSeen(wiretap.Subject{TopicID: t.TopicID}, func(image *meta.Image) bool { return image.TopicByID(t.TopicID) == nil })
		}
	}
}

func partitionsCreated(a *answer, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	for _, t := range resp.Topics {
		i := slices.IndexFunc(req.Topics, func(x kmsg.CreatePartitionsRequestTopic) bool { return x.Topic == t.Topic })
		if t.ErrorCode == 0 && !req.ValidateOnly && i >= 0 {
			a.requireSeen(wiretap.Subject{Topic: t.Topic}, func(image *meta.Image) bool {
				topic := image.Topic(t.Topic)
				return topic == nil || len(topic.Partitions) >= int(req.Topics[i].Count)
			})
		}
	}
}

func aclsCreated(a *answer, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i, r := range resp.Results {
		if r.ErrorCode == 0 {
			a.requireSeen(wiretap.Subject{}, func(image *meta.Image) bool { return image.ACLs().Contains(acl.EntryOf(req.Creations[i])) })
		}
	}
}
