package answers

// This file judges responses that list or describe things. Such a response may show any state that the node had during the request,
// so it must have whatever all of those states have.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/node/meta"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

func metadataListed(a *answer, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	listed := map[string]bool{}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.ErrorCode != 0 {
			continue
		}
		listed[*t.Topic] = true
		a.requirePartitionCount(*t.Topic, len(t.Partitions))
		for _, p := range t.Partitions {
			if resp.Version >= 7 { // earlier versions have no leader epoch
				a.about(*t.Topic, t.TopicID, p.Partition).requireState(p.Leader, p.LeaderEpoch, p.Replicas, p.ISR)
			}
		}
	}
	if req.Topics == nil {
		a.requireAllTopics(listed)
	}

	// The response to a defective request has no brokers.
	if len(resp.Brokers) > 0 || len(resp.Topics) == 0 {
		a.requireAllBrokers(func(id int32) bool {
			return slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })
		})
	}
}

func topicsDescribed(a *answer, req *kmsg.DescribeTopicPartitionsRequest, resp *kmsg.DescribeTopicPartitionsResponse) {
	whole := req.Cursor == nil && resp.NextCursor == nil
	listed := map[string]bool{}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.ErrorCode != 0 {
			continue
		}
		listed[*t.Topic] = true
		if whole {
			a.requirePartitionCount(*t.Topic, len(t.Partitions))
		}
		for _, p := range t.Partitions {
			r := a.about(*t.Topic, t.TopicID, p.Partition)
			r.requireState(p.LeaderID, p.LeaderEpoch, p.Replicas, p.ISR)
			a.requireRight(r.Subject, unless(p.LeaderID >= 0 || leaderless(r), "the response names no leader"))
		}
	}
	if whole && len(req.Topics) == 0 {
		a.requireAllTopics(listed)
	}
}

// requireState checks that a partition had the described state. The leader may be left out.
func (r *result) requireState(leader, epoch int32, replicas, isr []int32) {
	had := r.partitionEver(func(p *meta.Partition) bool {
		return (leader < 0 || leader == p.Leader) && epoch == p.LeaderEpoch && slices.Equal(replicas, p.Replicas) && slices.Equal(isr, p.ISR)
	})
	var err error
	if !had {
		err = fmt.Errorf("the partition did not have the leader %d in epoch %d, the replicas %v and the ISR %v", leader, epoch, replicas, isr)
	}
	r.requireRight(r.Subject, err)
}

func (a *answer) requirePartitionCount(name string, count int) {
	had := a.during.ever(func(image *meta.Image) bool {
		return image.Topic(name) != nil && len(image.Topic(name).Partitions) == count
	})
	a.requireRight(wiretap.Subject{Topic: name}, unless(had, "the topic did not have %d partitions", count))
}

func (a *answer) requireAllTopics(listed map[string]bool) {
	if a.authorizes() {
		return
	}
	for topic := range a.during[0].Topics() {
		deleted := func(image *meta.Image) bool { return image.TopicByID(topic.ID) == nil }
		a.requireRight(wiretap.Subject{Topic: topic.Name}, unless(listed[topic.Name] || a.during.ever(deleted), "the list of all topics lacks it"))
	}
}

func (a *answer) requireAllBrokers(listed func(id int32) bool) {
	for b := range a.during[0].Brokers() {
		served := a.during.always(func(image *meta.Image) bool { return serving(image, b.ID) })
		a.requireRight(wiretap.Subject{}, unless(listed(b.ID) || !served, "the list of brokers lacks broker %d", b.ID))
	}
}

// clusterDescribed leaves out requests with tagged fields, with which Seedlog's commands ask for something other than the brokers.
func clusterDescribed(a *answer, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	if resp.ErrorCode == 0 && !a.toController() && req.UnknownTags.Len() == 0 {
		a.requireAllBrokers(func(id int32) bool {
			return slices.ContainsFunc(resp.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == id })
		})
	}
}

// coordinatorsFound checks that each coordinator in the response led its key's partition.
func coordinatorsFound(a *answer, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
	for _, found := range coordinatorsIn(req, resp) {
		if r := a.coordinatorPartition(req, found.Key); found.ErrorCode == 0 {
			led := r != nil && r.partitionEver(func(p *meta.Partition) bool { return p.Leader == found.NodeID })
			a.requireRight(wiretap.Subject{Group: found.Key}, unless(led, "node %d was not the coordinator during the request", found.NodeID))
		}
	}
}

// noCoordinator holds if one of the request's keys had no coordinator.
func noCoordinator(r *result) bool {
	req := r.Request.(*kmsg.FindCoordinatorRequest)
	return slices.ContainsFunc(coordinatorsIn(req, r.Response.(*kmsg.FindCoordinatorResponse)), func(c kmsg.FindCoordinatorResponseCoordinator) bool {
		p := r.coordinatorPartition(req, c.Key)
		return c.ErrorCode == r.Code && (p == nil || leaderless(p))
	})
}

// coordinatorsIn returns the results of a response in the form of the versions that take several keys.
func coordinatorsIn(req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) []kmsg.FindCoordinatorResponseCoordinator {
	if req.Version >= 4 {
		return resp.Coordinators
	}
	return []kmsg.FindCoordinatorResponseCoordinator{{Key: req.CoordinatorKey, NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
}

// coordinatorPartition returns the partition whose leader coordinates a key, or nil if its topic does not exist.
func (a *answer) coordinatorPartition(req *kmsg.FindCoordinatorRequest, key string) *result {
	kinds := map[int8]shardKind{0: groups, 1: transactions, 2: shares}
	if kind, ok := kinds[req.CoordinatorType]; ok {
		if log := kind.log(a.l, key); log != nil {
			return a.about(log.Topic, log.TopicID, log.Index)
		}
	}
	return nil
}

// requireListed checks a list of what the node's shards have. The function ids returns the ids that a stored state obliges it to list.
func (k shardKind) requireListed(a *answer, listed map[string]bool, ids func(ledger.Stored) []string) {
	if a.authorizes() {
		return
	}
	for _, log := range k.logs(a) {
		if a.steadyShard(log) == nil {
			continue
		}
		tips := log.Tips(a.node.ID, a.Asked)
		for _, id := range ids(tips[0].Stored()) {
			gone := func(tip ledger.Tip) bool { return !slices.Contains(ids(tip.Stored()), id) }
			right := listed[id] || a.placed[id] || slices.ContainsFunc(tips, gone)
			right = right || (a.wasCut(log, id) && a.r.Excuse(checker.Answers, checker.CutCompactedLog))
			a.requireRight(wiretap.Subject{Group: id}, unless(right, "the list lacks it, although %v has stored it throughout the request", log))
		}
	}
}

func groupsListed(a *answer, req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	if resp.ErrorCode != 0 || len(req.StatesFilter)+len(req.TypesFilter) > 0 {
		return
	}
	listed := map[string]bool{}
	for _, g := range resp.Groups {
		listed[g.Group] = true
	}
	groups.requireListed(a, listed, func(s ledger.Stored) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Groups)), func(id string) bool { return !exists(s.Groups[id]) })
	})
}

func transactionsListed(a *answer, req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse) {
	filtered := len(req.StateFilters)+len(req.ProducerIDFilters) > 0 || req.DurationFilterMillis >= 0 || req.TransactionalIDPattern != nil
	if resp.ErrorCode != 0 || filtered {
		return
	}
	listed := map[string]bool{}
	for _, t := range resp.TransactionStates {
		listed[t.TransactionalID] = true
	}
	transactions.requireListed(a, listed, func(s ledger.Stored) []string { return slices.Sorted(maps.Keys(s.Transactions)) })
}

// groupsDescribed checks the state Dead, which stands for GROUP_ID_NOT_FOUND in the versions before 6.
func groupsDescribed(a *answer, _ *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
	for _, g := range resp.Groups {
		if r := (&result{a, wiretap.Result{Subject: wiretap.Subject{Group: g.Group}}}); g.ErrorCode == 0 && g.State == "Dead" && g.Group != "" {
			a.requireRight(r.Subject, unless(lacksGroup(isClassic)(r), "the group is Dead, although it was stored throughout the request"))
		}
	}
}

// allOffsetsFetched checks the responses to requests for all offsets of a group. Package promise checks the offsets that they do have.
func allOffsetsFetched(a *answer, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
	if req.Version < 8 && req.Topics == nil && req.Version >= 2 && resp.ErrorCode == 0 {
		a.requireAllOffsets(req.Group)
	}
	for _, g := range resp.Groups {
		asked := req.Groups[slices.IndexFunc(req.Groups, func(x kmsg.OffsetFetchRequestGroup) bool { return x.Group == g.Group })]
		if asked.Topics == nil && g.ErrorCode == 0 {
			a.requireAllOffsets(g.Group)
		}
	}
}

func (a *answer) requireAllOffsets(group string) {
	if a.authorizes() {
		return
	}
	told := map[coordinator.Partition]bool{}
	for _, r := range a.Results() {
		if log := a.l.Log(r.TopicID, 0); log != nil {
			r.Topic = log.Topic
		}
		if r.Group == group && r.IsPartition {
			told[coordinator.Partition{Topic: r.Topic, Index: r.Partition}] = true
		}
	}

	hasAll := groupEver(func(r *result, g coordinator.Group) bool {
		for p, stored := range g.Offsets { //order: all must be there
			// A response with topic IDs leaves out the offsets of a deleted topic.
			if !told[p] && !unknownTopic(a.about(p.Topic, stored.TopicID, p.Index)) {
				return false
			}
		}
		return true
	})
	r := &result{a, wiretap.Result{Subject: wiretap.Subject{Group: group}}}
	a.requireRight(r.Subject, unless(hasAll(r), "the response lacks an offset that was stored throughout the request, or is not the coordinator's"))
}

// logDirsDescribed checks that the description has each requested partition that the node leads, and none that was not requested.
func logDirsDescribed(a *answer, req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if wiretap.FirstError(resp) != 0 {
		return
	}
	requested := func(topic string, index int32) bool {
		return req.Topics == nil || slices.ContainsFunc(req.Topics, func(t kmsg.DescribeLogDirsRequestTopic) bool {
			return t.Topic == topic && slices.Contains(t.Partitions, index)
		})
	}

	listed := map[coordinator.Partition]bool{}
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				listed[coordinator.Partition{Topic: t.Topic, Index: p.Partition}] = true
				a.requireRight(wiretap.Subject{Topic: t.Topic}, unless(requested(t.Topic, p.Partition), "partition %d was not requested", p.Partition))
			}
		}
	}

	for topic := range a.during[0].Topics() {
		for i := range int32(len(topic.Partitions)) {
			if requested(topic.Name, i) && a.steadyTerm(a.l.Log(topic.ID, i)) != nil {
				has := listed[coordinator.Partition{Topic: topic.Name, Index: i}]
				a.requireRight(a.about(topic.Name, topic.ID, i).Subject, unless(has, "no log directory has the partition, which the node leads"))
			}
		}
	}
}

// reassignmentsListed checks that a list of all reassignments has those that lasted throughout the request.
func reassignmentsListed(a *answer, req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse) {
	if req.Topics != nil || resp.ErrorCode != 0 {
		return
	}
	listed := map[coordinator.Partition]bool{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			listed[coordinator.Partition{Topic: t.Topic, Index: p.Partition}] = true
		}
	}

	for topic := range a.during[0].Topics() {
		for i, p := range topic.Partitions {
			if r := a.about(topic.Name, topic.ID, int32(i)); reassigning(p) {
				has := listed[coordinator.Partition{Topic: topic.Name, Index: r.Partition}]
				a.requireRight(r.Subject, unless(has || notReassigning(r) || unknownTopic(r), "the list lacks the partition's reassignment"))
			}
		}
	}
}

// configsDescribed checks that a description of all settings of a topic has those that the topic set throughout the request.
func configsDescribed(a *answer, req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	if len(req.Resources) != 1 || len(req.Resources[0].ConfigNames) > 0 {
		return
	}
	for _, topic := range resp.Resources {
		if topic.ErrorCode != 0 || topic.ResourceType != kmsg.ConfigResourceTypeTopic {
			continue
		}
		var own []string
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				own = append(own, c.Name)
			}
		}

		for _, name := range slices.Sorted(maps.Keys(a.during[0].Config(meta.TopicResource, topic.ResourceName).Map())) {
			kept := a.during.always(func(image *meta.Image) bool {
				_, set := image.Config(meta.TopicResource, topic.ResourceName).Get(name)
				return set
			})
			hidden := strings.HasPrefix(name, "internal.") // the brokers' own notes about the topic
			right := !kept || hidden || slices.Contains(own, name)
			a.requireRight(wiretap.Subject{Topic: topic.ResourceName}, unless(right, "the topic's own settings lack %s", name))
		}
	}
}

// configResourcesListed checks a list of the topics that have settings, which are all topics.
func configResourcesListed(a *answer, req *kmsg.ListConfigResourcesRequest, resp *kmsg.ListConfigResourcesResponse) {
	const ofTopics = int8(kmsg.ConfigResourceTypeTopic)
	if resp.ErrorCode != 0 || req.Version == 0 || (len(req.ResourceTypes) > 0 && !slices.Contains(req.ResourceTypes, ofTopics)) {
		return
	}
	listed := map[string]bool{}
	for _, r := range resp.ConfigResources {
		listed[r.Name] = listed[r.Name] || r.Type == ofTopics
	}
	a.requireAllTopics(listed)
}

// quotasDescribed checks that a description of all quotas is that of one version of the metadata.
func quotasDescribed(a *answer, req *kmsg.DescribeClientQuotasRequest, resp *kmsg.DescribeClientQuotasResponse) {
	if resp.ErrorCode != 0 || req.Strict || len(req.Components) > 0 {
		return
	}
	had := a.during.ever(func(image *meta.Image) bool {
		missing := len(slices.Collect(image.Quotas().All()))
		for _, e := range resp.Entries {
			var entity []meta.QuotaEntity
			for _, part := range e.Entity {
				entity = append(entity, meta.QuotaEntity{Type: part.Type, Name: part.Name})
			}
			for _, v := range e.Values {
				if value, set := image.Quotas().Get(v.Key, entity...); !set || value != v.Value {
					return false
				}
				missing--
			}
		}
		return missing == 0
	})
	a.requireRight(wiretap.Subject{}, unless(had, "the node did not have these quotas"))
}
