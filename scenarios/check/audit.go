package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/control"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// auditTrail checks that every administrative change in the committed metadata, and every acknowledged deletion of
// records or groups, has its own earlier STARTED event. It also checks that the client and principal of an event
// have sent such a request.
type auditTrail struct {
	r *harness.Run
	// started counts the STARTED events that no change has been matched with. Each event is counted twice: with
	// its resource, and with an empty one.
	started    map[auditedChange]int
	principals map[uint64]string // by connection
	sent       map[auditedRequest]bool
	// timed holds the epoch and last offset of each batch that no request has caused, such as an automatic rebalance.
	timed map[[2]int64]bool
	image *meta.Image // the committed metadata
	// deleted is, for each topic, the sum of the recorded DeleteRecords offsets that events have been matched with.
	deleted map[meta.UUID]int64
}

// auditedNameBytes is the documented length after which an event truncates a name.
const auditedNameBytes = 1024

type auditedChange struct{ operation, resource string }

type auditedRequest struct{ operation, clientID, principal string }

func watchAudit(r *harness.Run, l *ledger.Ledger, tap *wiretap.Tap) {
	a := &auditTrail{r, map[auditedChange]int{}, map[uint64]string{}, map[auditedRequest]bool{}, map[[2]int64]bool{}, meta.Empty(), map[meta.UUID]int64{}}
	tap.OnRequest(a.requested)
	tap.OnResponse(a.answered)
	r.OnFact(func(_ *harness.Server, fact any) {
		switch f := fact.(type) {
		case control.TimedAppend:
			a.timed[[2]int64{int64(f.Epoch), f.LastOffset}] = true
		case control.TimedDecision:
			a.timed[[2]int64{int64(f.To.Epoch), f.To.Offset}] = true
		}
	})
	r.Observe(a.logged)
	l.OnMetadata(a.committed)
}

func (a *auditTrail) requested(x *wiretap.Exchange) {
	operation := kmsg.NameForKey(x.Request.Key())
	switch req := x.Request.(type) {
	case *kmsg.ProduceRequest, *kmsg.FetchRequest:
		return
	case *kmsg.SASLAuthenticateRequest:
		if plain := strings.Split(string(req.SASLAuthBytes), "\x00"); len(plain) == 3 {
			a.principals[x.Conn] = "User:" + plain[1]
		} else if scram, ok := strings.CutPrefix(string(req.SASLAuthBytes), "n,,n="); ok {
			user, _, _ := strings.Cut(scram, ",")
			a.principals[x.Conn] = "User:" + user
		}
	case *kmsg.MetadataRequest, *kmsg.StreamsGroupHeartbeatRequest:
		operation = "CreateTopics"
	case *kmsg.DescribeClusterRequest:
		operation = "RemoveSetAside"
	}
	a.sent[auditedRequest{operation, x.ClientID, cmp.Or(a.principals[x.Conn], "User:ANONYMOUS")}] = true
}

func (a *auditTrail) logged(s *harness.Server, logged event.Event) {
	e, ok := logged.(event.Audit)
	if !ok || (e.Result != event.AuditStarted && e.Result != event.AuditSuccess) {
		return
	}
	byNode := e.Principal == fmt.Sprint("Node:", s.ID) && e.Operation == "CreateTopics"
	if !byNode && !a.sent[auditedRequest{e.Operation, e.ClientID, e.Principal}] {
		a.r.Rec.Failf(checker.ChangesAudited, s.Name, "the client and principal of %+v sent no such request", e)
	}
	if e.Result == event.AuditStarted {
		operation := strings.TrimPrefix(e.Operation, "Incremental")
		a.started[auditedChange{operation, e.Resource}]++
		a.started[auditedChange{operation, ""}]++
	}
}

// require matches each distinct change with an event.
func (a *auditTrail) require(changes []auditedChange) {
	for i, c := range changes {
		if c.operation == "" || slices.Contains(changes[:i], c) {
			continue
		}
		a.r.Count(checker.AuditedChanges, 1)
		if kind, name, _ := strings.Cut(c.resource, ":"); len(name) > auditedNameBytes {
			c.resource = kind + ":" + strings.ToValidUTF8(name[:auditedNameBytes], "") + "..."
		}
		a.started[c]--
		if a.started[c] < 0 {
			a.r.Rec.Failf(checker.ChangesAudited, c.resource, "%s took effect without a STARTED event", c.operation)
		}
	}
}

func (a *auditTrail) answered(x *wiretap.Exchange) {
	var changes []auditedChange
	switch resp := x.Response.(type) {
	case *kmsg.DeleteRecordsResponse:
		for _, t := range resp.Topics {
			if slices.ContainsFunc(t.Partitions, func(p kmsg.DeleteRecordsResponseTopicPartition) bool { return p.ErrorCode == 0 }) && a.deletedMore(t.Topic) {
				changes = append(changes, auditedChange{"DeleteRecords", "TOPIC:" + t.Topic})
			}
		}
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			if g.ErrorCode == 0 {
				changes = append(changes, auditedChange{"DeleteGroups", "GROUP:" + g.Group})
			}
		}
	}
	a.require(changes)
}

// deletedMore reports whether the metadata has recorded a DeleteRecords for the topic since the last call. A request
// that only repeats a recorded deletion changes nothing, and has no event.
func (a *auditTrail) deletedMore(name string) bool {
	topic := a.image.Topic(name)
	if topic == nil {
		return false
	}
	var sum int64
	for _, p := range topic.Partitions {
		if p != nil {
			sum += p.Removals.DeletedBelow
		}
	}
	more := sum > a.deleted[topic.ID]
	a.deleted[topic.ID] = sum
	return more
}

func (a *auditTrail) committed(v *ledger.Version) {
	a.image = v.Delta.To
	if v.Delta.From.MetadataVersion() == 0 || a.timed[[2]int64{int64(v.Epoch), v.Offset}] {
		return // the records come from formatting or a timer, not from a request
	}
	var changes []auditedChange
	for _, record := range v.Applied {
		changes = append(changes, changeIn(v.Delta, record))
	}
	a.require(changes)
}

// resizes reports whether d begins, changes or ends a reassignment in an existing topic.
func resizes(d *meta.Delta, name string) bool {
	was, is := d.From.Topic(name), d.To.Topic(name)
	return was != nil && is != nil && !slices.EqualFunc(was.Partitions, is.Partitions, func(p, q *meta.Partition) bool {
		return slices.Equal(p.Replicas, q.Replicas) && slices.Equal(p.AddingReplicas, q.AddingReplicas) && slices.Equal(p.RemovingReplicas, q.RemovingReplicas)
	})
}

// changeIn returns the administrative change that a record makes, or the zero value.
func changeIn(d *meta.Delta, record meta.Record) auditedChange {
	switch r := record.Body.(type) {
	case *meta.TopicRecord:
		return auditedChange{"CreateTopics", "TOPIC:" + r.Name}
	case *meta.RemoveTopicRecord:
		return auditedChange{"DeleteTopics", "TOPIC:" + d.From.TopicByID(r.TopicID).Name}
	case *meta.PartitionRecord:
		if t := d.From.TopicByID(r.TopicID); t != nil {
			return auditedChange{"CreatePartitions", "TOPIC:" + t.Name}
		}
	case *meta.PartitionChangeRecord:
		if len(r.AddingReplicas)+len(r.RemovingReplicas) > 0 {
			return auditedChange{"AlterPartitionAssignments", "TOPIC:" + d.To.TopicByID(r.TopicID).Name}
		}
	case *meta.ConfigRecord:
		// Enabling a feature and creating a topic also write settings. The controller keeps its own state in the
		// settings of broker -1, which no request can change.
		if r.ResourceType == meta.TopicResource && r.Name == meta.MinISRSetting && resizes(d, r.ResourceName) {
			break // the override for two replicas is a part of the reassignment, which has its event
		}
		if !d.Features && r.ResourceName != "-1" && (r.ResourceType != meta.TopicResource || d.From.Topic(r.ResourceName) != nil) {
			kind := strings.TrimSuffix(kmsg.ConfigResourceType(r.ResourceType).String(), "_CONFIG")
			return auditedChange{"AlterConfigs", kind + ":" + cmp.Or(r.ResourceName, "<default>")}
		}
	case *meta.AccessControlEntryRecord:
		return auditedChange{"CreateACLs", kmsg.ACLResourceType(r.ResourceType).String() + ":" + r.ResourceName}
	case *meta.RemoveAccessControlEntryRecord:
		return auditedChange{"DeleteACLs", ""}
	case *meta.UserScramCredentialRecord:
		return auditedChange{"AlterUserSCRAMCredentials", "USER:" + r.Name}
	case *meta.RemoveUserScramCredentialRecord:
		return auditedChange{"AlterUserSCRAMCredentials", "USER:" + r.Name}
	case *meta.DelegationTokenRecord:
		if d.From.DelegationToken(r.TokenID) == nil {
			return auditedChange{"CreateDelegationToken", "DELEGATION_TOKEN:" + r.TokenID}
		}
	case *meta.ClientQuotaRecord:
		return auditedChange{"AlterClientQuotas", ""}
	case *meta.FeatureLevelRecord:
		return auditedChange{"UpdateFeatures", "FEATURE:" + r.Name}
	case *meta.UnregisterBrokerRecord:
		return auditedChange{"UnregisterBroker", fmt.Sprint("BROKER:", r.BrokerID)}
	}
	return auditedChange{}
}
