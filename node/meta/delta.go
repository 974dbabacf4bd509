package meta

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
)

// Delta is what changed between two images. It lists what was touched; the values are in
// From and To.
type Delta struct {
	From, To *Image
	// Topics are the created, deleted and changed topics, sorted by name. If a name was reused, the deleted topic
	// comes first.
	Topics []TopicDelta
	// Deleted holds the IDs of all deleted topics, even those created within the delta. In the first delta that a
	// quorum.Listener receives, it includes every topic deleted in the replayed log, so that the broker can delete
	// the leftover logs of those topics.
	Deleted []UUID
	// DeletedUsers holds the users who lost their last SCRAM credential, even if they got a new one within the delta.
	// It is sorted. A delta that leads to a snapshot has only the users whom the snapshot lacks.
	DeletedUsers []string
	// Brokers holds the IDs of the registered, changed and unregistered brokers, in ascending order.
	Brokers []int32
	// Configs lists the resources whose configuration changed, sorted by type and name.
	Configs []ConfigResource
	// HandOvers holds the notices of planned leader changes, in the order of the log. They change nothing in the image.
	HandOvers []HandOverNotice
	// Features is set if a finalized feature level changed.
	Features bool
	// ProducerIDs is set if a block of producer IDs was allocated.
	ProducerIDs bool
	// Other is set if anything else changed, such as quotas, ACLs or credentials.
	Other bool
}

// TopicDelta describes one topic that changed. Old is nil if the topic was created, and New is nil if it was
// deleted.
type TopicDelta struct {
	Name     string
	ID       UUID
	Old, New *Topic
}

// Changed lists the created and changed partitions in ascending order. It returns nil for a deleted topic.
func (d *TopicDelta) Changed() []int32 {
	if d.New == nil {
		return nil
	}
	var changed []int32
	for i, p := range d.New.Partitions {
		if p != nil && d.Old.Partition(int32(i)) != p {
			changed = append(changed, int32(i))
		}
	}
	return changed
}

// Empty reports whether nothing changed but the offset.
func (d *Delta) Empty() bool {
	return len(d.Topics) == 0 && len(d.Brokers) == 0 && len(d.Configs) == 0 && !d.Features && !d.ProducerIDs && !d.Other
}

// ChangesBrokerSettings reports whether the dynamic settings of a broker or their defaults may have changed, which can affect
// every partition. The hidden settings do not count, because each deleted topic and each mirror changes them. The first delta always does.
func (d *Delta) ChangesBrokerSettings() bool {
	return d.From.Offset < 0 || slices.ContainsFunc(d.Configs, func(r ConfigResource) bool { return r.Type == BrokerResource && r.Name != noBroker })
}

func (d *Delta) config(r ConfigResource) { d.Configs = append(d.Configs, r) }

func (d *Delta) broker(id int32) { d.Brokers = append(d.Brokers, id) }

// finish fills Topics and sorts the lists. It omits topics that were both created and deleted within the
// delta.
func (d *Delta) finish(touched []UUID) {
	for _, id := range touched {
		old := d.From.TopicByID(id)
		now := d.To.TopicByID(id)
		if old == now {
			continue
		}
		named := now
		if now == nil {
			named = old
		}
		d.Topics = append(d.Topics, TopicDelta{Name: named.Name, ID: id, Old: old, New: now})
	}
	slices.SortFunc(d.Topics, func(a, b TopicDelta) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(deletedFirst(a), deletedFirst(b)))
	})
	slices.Sort(d.DeletedUsers)
	d.DeletedUsers = slices.Compact(d.DeletedUsers)
	slices.Sort(d.Brokers)
	d.Brokers = slices.Compact(d.Brokers)
	slices.SortFunc(d.Configs, ConfigResource.compare)
	d.Configs = slices.Compact(d.Configs)
}

func deletedFirst(d TopicDelta) int {
	if d.New == nil {
		return 0
	}
	return 1
}

func compareStrings(a, b string) int { return cmp.Compare(a, b) }

// Full returns the delta from the empty image to i. It is used for the first notification of a
// quorum.Listener.
func (i *Image) Full() *Delta {
	from := Empty()
	d := &Delta{From: from, To: i, Features: i.features.size > 0, ProducerIDs: i.producerIDs.NextProducerID > 0}
	for t := range i.Topics() {
		d.Topics = append(d.Topics, TopicDelta{Name: t.Name, ID: t.ID, New: t})
	}
	for b := range i.Brokers() {
		d.Brokers = append(d.Brokers, b.ID)
	}
	for r := range entries(&i.configs) {
		d.Configs = append(d.Configs, r)
	}
	d.Other = i.controllers.size+i.quotas.size+i.acls.size+i.scram.size+i.tokens.size > 0
	return d
}

// ReservedUUID reports whether id, read as a number, is below 100. Kafka reserves those IDs, so no real log
// directory has one.
func ReservedUUID(id UUID) bool {
	for _, b := range id[:15] {
		if b != 0 {
			return false
		}
	}
	return id[15] < 100
}

// UUIDString is Kafka's text form of an id: URL-safe base64 without padding.
func UUIDString(id UUID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// ParseUUID parses an ID in Kafka's text form, as [UUIDString] writes it.
func ParseUUID(s string) (UUID, error) {
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil || len(b) != 16 {
		return UUID{}, fmt.Errorf("%q is not a 16-byte id in base64", s)
	}
	return UUID(b), nil
}
