package meta

import "slices"

// Since is used when i was loaded from a snapshot and replaces the given older image. It returns an image
// equal to i, and the delta from the older image. The returned image shares all unchanged values with the
// older one, because listeners detect changes by comparing pointers.
func (i *Image) Since(old *Image) (*Image, *Delta) {
	next := *i
	d := &Delta{From: old, To: &next}
	touched := next.shareTopics(i, old)
	for t := range old.Topics() {
		if i.TopicByID(t.ID) == nil {
			touched = append(touched, t.ID)
			d.Deleted = append(d.Deleted, t.ID)
		}
	}
	for c := range old.ScramCredentials() {
		if i.NumScramCredentials(c.Name) == 0 {
			d.DeletedUsers = append(d.DeletedUsers, c.Name)
		}
	}
	next.brokers = share(&i.brokers, &old.brokers, sameBroker, d.broker)
	next.configs = share(&i.configs, &old.configs, func(a, b Config) bool { return slices.Equal(a, b) }, d.config)
	next.features = share(&i.features, &old.features, func(a, b int16) bool { return a == b }, func(string) { d.Features = true })
	d.ProducerIDs = i.producerIDs != old.producerIDs
	d.Other = !slices.Equal(i.others(), old.others())
	d.finish(touched)
	return &next, d
}

// shareTopics fills the receiver with the topics of i, reusing the old image's *Topic values where they are
// unchanged. It returns the IDs of the changed topics.
func (next *Image) shareTopics(i, old *Image) (touched []UUID) {
	empty, e := Empty(), new(edit)
	next.byID, next.byName = empty.byID, empty.byName
	for t := range i.Topics() {
		shared := t.since(old.TopicByID(t.ID))
		if shared != old.TopicByID(t.ID) {
			touched = append(touched, t.ID)
		}
		setKey(e, &next.byID, t.ID, shared)
		setKey(e, &next.byName, t.Name, shared)
	}
	return touched
}

// since returns old if it equals t. Otherwise it returns a copy of t that shares old's unchanged partitions.
func (t *Topic) since(old *Topic) *Topic {
	if old == nil {
		return t
	}
	next := &Topic{Name: t.Name, ID: t.ID, Partitions: slices.Clone(t.Partitions)}
	same := t.Name == old.Name && len(t.Partitions) == len(old.Partitions)
	for p, now := range t.Partitions {
		before := old.Partition(int32(p))
		if before != nil && now != nil && now.same(before) {
			next.Partitions[p] = before
		} else if before != now {
			same = false
		}
	}
	if same {
		return old
	}
	return next
}

func (p *Partition) same(o *Partition) bool {
	return slices.Equal(p.Replicas, o.Replicas) && slices.Equal(p.ISR, o.ISR) && slices.Equal(p.ELR, o.ELR) &&
		slices.Equal(p.LastKnownELR, o.LastKnownELR) && slices.Equal(p.AddingReplicas, o.AddingReplicas) &&
		slices.Equal(p.RemovingReplicas, o.RemovingReplicas) && slices.Equal(p.Directories, o.Directories) &&
		p.Leader == o.Leader && p.LeaderEpoch == o.LeaderEpoch && p.PartitionEpoch == o.PartitionEpoch &&
		p.LeaderRecoveryState == o.LeaderRecoveryState && p.UncleanEpoch == o.UncleanEpoch && p.TakeoverEpoch == o.TakeoverEpoch &&
		p.Removals == o.Removals
}

// sameBroker compares every field. Comparing broker epochs is not enough, because a running broker may
// register again in the same epoch with other endpoints, features or another rack.
func sameBroker(a, b *Broker) bool {
	sameRack := a.Rack == b.Rack || (a.Rack != nil && b.Rack != nil && *a.Rack == *b.Rack)
	return sameRack && a.Epoch == b.Epoch && a.IncarnationID == b.IncarnationID && a.Fenced == b.Fenced &&
		a.InControlledShutdown == b.InControlledShutdown && a.IsMigratingZkBroker == b.IsMigratingZkBroker &&
		slices.Equal(a.CordonedLogDirs, b.CordonedLogDirs) && (a.CordonedLogDirs == nil) == (b.CordonedLogDirs == nil) &&
		slices.Equal(a.LogDirs, b.LogDirs) && slices.Equal(a.Endpoints, b.Endpoints) && slices.Equal(a.Features, b.Features)
}

// share returns a copy of the first map that reuses the old map's values wherever they are equal. It calls
// changed(k) for each key k that was added, changed or removed.
func share[K, V any](now, old *sorted[K, V], same func(a, b V) bool, changed func(K)) sorted[K, V] {
	next, e := newSorted[K, V](now.compare), new(edit)
	for k, v := range entries(now) {
		before, ok := lookup(old, k)
		if ok && same(v, before) {
			v = before
		} else {
			changed(k)
		}
		setKey(e, &next, k, v)
	}
	for k := range entries(old) {
		if _, ok := lookup(now, k); !ok {
			changed(k)
		}
	}
	return next
}

// others encodes the metadata whose changes only set Delta.Other, such as controller registrations, so that
// two images can be compared by their bytes.
func (i *Image) others() []byte {
	var b []byte
	add := func(r Record) bool {
		b = AppendRecord(b, r)
		return true
	}
	for c := range i.Controllers() {
		add(Record{0, c})
	}
	rest := *i
	rest.producerIDs = ProducerIdsRecord{}
	snapshotWriter{&rest, add}.writeOthers()
	return b
}
