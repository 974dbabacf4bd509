package meta

import (
	"errors"
	"fmt"
	"slices"
)

// ErrInconsistent means that a record contradicts earlier ones, for example by changing a partition that does
// not exist. The log is damaged, or this build misreads it.
var ErrInconsistent = errors.New("metadata record contradicts the log before it")

// MaxPartitions is the most partitions that a topic can have. Records with a higher partition ID are rejected,
// which bounds the memory that a damaged ID can cost.
const MaxPartitions = 1 << 20

// Apply applies records to a copy of i, and returns the new image and the delta from i. offset and epoch are
// the log offset and leader epoch of the last record. The new image retains the records, so the caller must
// not change them afterwards. On an error there is no new image.
func (i *Image) Apply(records []Record, offset int64, epoch int32) (*Image, *Delta, error) {
	next := *i
	next.Offset, next.Epoch = offset, epoch
	next.pending = slices.Clip(i.pending) // appending must not modify i.pending
	b := builder{Image: &next, edit: new(edit), topics: make(map[UUID]*Topic), touched: make(map[UUID]bool), copiedConfigs: make(map[ConfigResource]bool)}
	b.delta = &Delta{From: i, To: &next}
	for _, r := range records {
		if err := b.step(r); err != nil {
			return nil, nil, fmt.Errorf("%s in the batch that ends at offset %d: %w", Name(r.Body), offset, err)
		}
	}
	b.delta.finish(b.order)
	return &next, b.delta, nil
}

// builder is an image under construction. The values in its topics map are copies made by the current call of
// Apply, so they can be changed in place.
type builder struct {
	*Image
	edit    *edit
	delta   *Delta
	topics  map[UUID]*Topic
	touched map[UUID]bool
	order   []UUID // the keys of touched, in insertion order
	// The settings of these resources are such copies too.
	copiedConfigs map[ConfigResource]bool
}

// step applies r. If a metadata transaction is open, it instead buffers r until the transaction ends.
func (b *builder) step(r Record) error {
	switch r.Body.(type) {
	case *BeginTransactionRecord:
		if b.inTxn {
			return fmt.Errorf("%w: a metadata transaction is open", ErrInconsistent)
		}
		b.inTxn = true
		return nil
	case *EndTransactionRecord, *AbortTransactionRecord:
		return b.endTransaction(r.Body)
	}
	if b.inTxn {
		b.pending = append(b.pending, r)
		return nil
	}
	return b.apply(r.Body)
}

func (b *builder) endTransaction(end Body) error {
	if !b.inTxn {
		return fmt.Errorf("%w: no metadata transaction is open", ErrInconsistent)
	}
	records := b.pending
	b.inTxn = false
	b.pending = nil
	if _, abort := end.(*AbortTransactionRecord); abort {
		return nil
	}
	for _, r := range records {
		if err := b.apply(r.Body); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) apply(body Body) error {
	switch r := body.(type) {
	case *TopicRecord:
		return b.topic(r)
	case *PartitionRecord:
		return b.partition(r)
	case *PartitionChangeRecord:
		return b.partitionChange(r)
	case *ClearElrRecord:
		return b.clearELR(r)
	case *RemoveTopicRecord:
		return b.removeTopic(r)
	case *ConfigRecord:
		b.config(r)
	case *RegisterBrokerRecord:
		b.registerBroker(r)
	case *UnregisterBrokerRecord:
		return b.unregisterBroker(r)
	case *FenceBrokerRecord:
		return b.changeBroker(r.ID, r.Epoch, func(n *Broker) { n.Fenced = true })
	case *UnfenceBrokerRecord:
		return b.changeBroker(r.ID, r.Epoch, func(n *Broker) { n.Fenced = false })
	case *BrokerRegistrationChangeRecord:
		return b.registrationChange(r)
	case *FeatureLevelRecord:
		b.feature(r)
	case *ProducerIdsRecord:
		b.producerIDs = *r
		b.delta.ProducerIDs = true
	default:
		return b.applyOther(body)
	}
	return nil
}

// applyOther applies the records that a Delta does not list one by one.
func (b *builder) applyOther(body Body) error {
	switch r := body.(type) {
	case *NoOpRecord:
		if r.HandOver != (HandOverNotice{}) {
			b.delta.HandOvers = append(b.delta.HandOvers, r.HandOver)
		}
		return b.removals(r.Change)
	case *RegisterControllerRecord:
		setKey(b.edit, &b.controllers, r.ControllerID, r)
	case *UnregisterControllerRecord:
		deleteKey(b.edit, &b.controllers, r.ControllerID)
	case *ClientQuotaRecord:
		b.quota(r)
	case *AccessControlEntryRecord:
		b.addACL(r)
	case *RemoveAccessControlEntryRecord:
		b.removeACL(r.ID)
	case *UserScramCredentialRecord:
		setKey(b.edit, &b.scram, scramKey(r.Mechanism, r.Name), r)
	case *RemoveUserScramCredentialRecord:
		deleteKey(b.edit, &b.scram, scramKey(r.Mechanism, r.Name))
		if b.NumScramCredentials(r.Name) == 0 {
			b.delta.DeletedUsers = append(b.delta.DeletedUsers, r.Name)
		}
	case *DelegationTokenRecord:
		setKey(b.edit, &b.tokens, r.TokenID, r)
	case *RemoveDelegationTokenRecord:
		deleteKey(b.edit, &b.tokens, r.TokenID)
	case *ZkMigrationStateRecord:
		b.zkMigration = r
	default:
		return fmt.Errorf("%w: %s", ErrUnknownRecord, Name(body))
	}
	b.delta.Other = true
	return nil
}

func scramKey(mechanism int8, user string) string { return string(rune(mechanism)) + "/" + user }

func (b *builder) touch(id UUID) {
	if !b.touched[id] {
		b.touched[id] = true
		b.order = append(b.order, id)
	}
}

// mutableTopic returns a copy of the topic that this Apply may change.
func (b *builder) mutableTopic(id UUID) *Topic {
	if t := b.topics[id]; t != nil {
		return t
	}
	old := b.TopicByID(id)
	if old == nil {
		return nil
	}
	t := &Topic{Name: old.Name, ID: old.ID, Partitions: slices.Clone(old.Partitions)}
	b.put(t)
	return t
}

func (b *builder) put(t *Topic) {
	b.topics[t.ID] = t
	setKey(b.edit, &b.byID, t.ID, t)
	setKey(b.edit, &b.byName, t.Name, t)
	b.touch(t.ID)
}

func (b *builder) topic(r *TopicRecord) error {
	if b.TopicByID(r.TopicID) != nil || b.Topic(r.Name) != nil {
		return fmt.Errorf("%w: topic %q, id %s exists", ErrInconsistent, r.Name, UUIDString(r.TopicID))
	}
	b.put(&Topic{Name: r.Name, ID: r.TopicID})
	return nil
}

func (b *builder) partition(r *PartitionRecord) error {
	t := b.mutableTopic(r.TopicID)
	if t == nil || r.PartitionID < 0 || r.PartitionID >= MaxPartitions {
		return fmt.Errorf("%w: partition %d of topic id %s", ErrInconsistent, r.PartitionID, UUIDString(r.TopicID))
	}
	for len(t.Partitions) <= int(r.PartitionID) {
		t.Partitions = append(t.Partitions, nil)
	}
	if t.Partitions[r.PartitionID] == nil {
		b.partitions++
	}
	t.Partitions[r.PartitionID] = &Partition{
		Replicas: r.Replicas, ISR: r.ISR, ELR: orNil(r.EligibleLeaderReplicas), LastKnownELR: orNil(r.LastKnownELR),
		AddingReplicas: r.AddingReplicas, RemovingReplicas: r.RemovingReplicas, Directories: r.Directories,
		Leader: r.Leader, LeaderEpoch: r.LeaderEpoch, PartitionEpoch: r.PartitionEpoch,
		LeaderRecoveryState: r.LeaderRecoveryState, UncleanEpoch: r.UncleanEpoch, TakeoverEpoch: r.TakeoverEpoch, Removals: r.Removals,
	}
	return nil
}

// orNil normalizes an empty slice to nil.
func orNil[E any](s []E) []E {
	if len(s) == 0 {
		return nil
	}
	return s
}

// partitionChange applies a change. It always increments the partition epoch. It increments the leader epoch
// if the record sets a leader, even the current one.
func (b *builder) partitionChange(r *PartitionChangeRecord) error {
	t := b.mutableTopic(r.TopicID)
	old := t.Partition(r.PartitionID)
	if old == nil {
		return fmt.Errorf("%w: no partition %d of topic id %s", ErrInconsistent, r.PartitionID, UUIDString(r.TopicID))
	}
	p := *old
	replace := func(field *[]int32, with []int32) {
		if with != nil {
			*field = orNil(with)
		}
	}
	replace(&p.Replicas, r.Replicas)
	replace(&p.ISR, r.ISR)
	replace(&p.ELR, r.EligibleLeaderReplicas)
	replace(&p.LastKnownELR, r.LastKnownELR)
	replace(&p.AddingReplicas, r.AddingReplicas)
	replace(&p.RemovingReplicas, r.RemovingReplicas)
	if r.Directories != nil {
		p.Directories = orNil(r.Directories)
	}
	if r.LeaderRecoveryState != RecoveryUnchanged {
		p.LeaderRecoveryState = r.LeaderRecoveryState
	}
	if r.Leader != LeaderUnchanged {
		p.Leader = r.Leader
		p.LeaderEpoch++
	}
	if p.LeaderRecoveryState == 1 {
		p.UncleanEpoch = p.LeaderEpoch
	}
	if takesOver(old, &p) {
		p.TakeoverEpoch = p.LeaderEpoch
	}
	p.PartitionEpoch++
	t.Partitions[r.PartitionID] = &p
	return nil
}

// takesOver reports whether a change elects a member of the ELR in place of the last leader. A leader that hands over to
// a member that has caught up stays in the ISR, unless a reassignment removes it.
func takesOver(old, now *Partition) bool {
	last := old.LastLeader()
	replaced := now.Leader != last && slices.Contains(now.Replicas, last) && !slices.Contains(now.ISR, last)
	return replaced && slices.Contains(old.ELR, now.Leader)
}

func (b *builder) clearELR(r *ClearElrRecord) error {
	topics := slices.Collect(b.Topics())
	if r.TopicName != "" {
		t := b.Topic(r.TopicName)
		if t == nil {
			return fmt.Errorf("%w: no topic %q", ErrInconsistent, r.TopicName)
		}
		topics = []*Topic{t}
	}
	for _, t := range topics {
		for i, p := range t.Partitions {
			if p == nil || (len(p.ELR) == 0 && len(p.LastKnownELR) == 0) {
				continue
			}
			change := NewPartitionChange(t.ID, int32(i))
			change.EligibleLeaderReplicas = []int32{}
			change.LastKnownELR = []int32{}
			if err := b.partitionChange(change); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *builder) removeTopic(r *RemoveTopicRecord) error {
	t := b.TopicByID(r.TopicID)
	if t == nil {
		return fmt.Errorf("%w: no topic id %s", ErrInconsistent, UUIDString(r.TopicID))
	}
	for _, p := range t.Partitions {
		if p != nil {
			b.partitions--
		}
	}
	b.touch(t.ID)
	b.delta.Deleted = append(b.delta.Deleted, t.ID)
	delete(b.topics, t.ID)
	deleteKey(b.edit, &b.byID, t.ID)
	deleteKey(b.edit, &b.byName, t.Name)
	resource := ConfigResource{TopicResource, t.Name}
	if _, ok := lookup(&b.configs, resource); ok {
		deleteKey(b.edit, &b.configs, resource)
		b.delta.config(resource)
	}
	return nil
}

func (b *builder) config(r *ConfigRecord) {
	resource := ConfigResource{r.ResourceType, r.ResourceName}
	next, _ := lookup(&b.configs, resource)
	// The records of one resource share a copy, because broker -1 may have a setting for each of thousands of topics.
	if !b.copiedConfigs[resource] {
		next = slices.Clone(next)
		b.copiedConfigs[resource] = true
	}
	next = next.set(r.Name, r.Value)
	if len(next) == 0 {
		deleteKey(b.edit, &b.configs, resource)
	} else {
		setKey(b.edit, &b.configs, resource, next)
	}
	b.delta.config(resource)
}

func (b *builder) feature(r *FeatureLevelRecord) {
	if r.FeatureLevel == 0 {
		deleteKey(b.edit, &b.features, r.Name)
	} else {
		setKey(b.edit, &b.features, r.Name, r.FeatureLevel)
	}
	b.delta.Features = true
}

func (b *builder) registerBroker(r *RegisterBrokerRecord) {
	setKey(b.edit, &b.brokers, r.BrokerID, &Broker{
		ID: r.BrokerID, Epoch: r.BrokerEpoch, IncarnationID: r.IncarnationID,
		Endpoints: r.Endpoints, Features: r.Features, Rack: r.Rack, Fenced: r.Fenced,
		InControlledShutdown: r.InControlledShutdown, LogDirs: r.LogDirs, IsMigratingZkBroker: r.IsMigratingZkBroker,
		CordonedLogDirs: r.CordonedLogDirs,
	})
	b.delta.broker(r.BrokerID)
}

func (b *builder) unregisterBroker(r *UnregisterBrokerRecord) error {
	old := b.Broker(r.BrokerID)
	if old == nil || old.Epoch != r.BrokerEpoch {
		return fmt.Errorf("%w: no broker %d of epoch %d", ErrInconsistent, r.BrokerID, r.BrokerEpoch)
	}
	deleteKey(b.edit, &b.brokers, r.BrokerID)
	b.delta.broker(r.BrokerID)
	return nil
}

func (b *builder) changeBroker(id int32, epoch int64, change func(*Broker)) error {
	old := b.Broker(id)
	if old == nil || old.Epoch != epoch {
		return fmt.Errorf("%w: no broker %d of epoch %d", ErrInconsistent, id, epoch)
	}
	next := *old
	change(&next)
	setKey(b.edit, &b.brokers, id, &next)
	b.delta.broker(id)
	return nil
}

func (b *builder) registrationChange(r *BrokerRegistrationChangeRecord) error {
	return b.changeBroker(r.BrokerID, r.BrokerEpoch, func(n *Broker) {
		if r.Fenced != 0 {
			n.Fenced = r.Fenced > 0
		}
		if r.InControlledShutdown != 0 {
			n.InControlledShutdown = true
		}
		if len(r.LogDirs) > 0 {
			n.LogDirs = r.LogDirs
		}
		if r.CordonedLogDirs != nil {
			n.CordonedLogDirs = r.CordonedLogDirs
		}
	})
}
