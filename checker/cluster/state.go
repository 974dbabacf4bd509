package cluster

import (
	"fmt"
	"slices"
	"strconv"

	"seedlog/checker"
	"seedlog/checker/internal/lifetime"
)

// Partition is a partition's state in the committed metadata.
type Partition struct {
	Topic    string
	ID       ID
	Index    int32
	Replicas []int32
	ISR, ELR []int32
	// Adding and Removing list the replicas that a reassignment in progress adds and removes.
	Adding, Removing           []int32
	Leader, LeaderEpoch, Epoch int32
	// Placed is the metadata offset of the latest change to Replicas.
	Placed int64
	// ExpiredBelow is the offset below which tombstones and markers may expire.
	ExpiredBelow int64
	// maxElectable is the largest combined size of the ISR and ELR since ELR was enabled. Only that many replicas
	// are sure to have the committed records.
	maxElectable int
	// joined is the metadata offset at which each member joined the ISR, or 0 if the checker learned of the member
	// from a snapshot.
	joined map[int32]int64
	// changed is the metadata offset of the latest change, or 0. lastInISR holds, for each broker, the offset of the
	// latest change before which the broker was in the ISR.
	changed   int64
	lastInISR map[int32]int64

	// outsiderEpoch is the latest epoch whose leader came from outside the ISR and ELR, by an unclean election or
	// as the last known leader. It is -1 if there is none.
	outsiderEpoch int32
	// vouchedEpoch is the latest epoch in which the last leader was elected because its log continued that of one of the
	// vouchers, which were the ELR. It is 0 if there is none.
	vouchedEpoch int32
	vouchers     []int32
	// outsiderSpans lists all epochs whose leader came from outside the ISR and ELR, and those whose elections the
	// checker missed by loading a snapshot.
	outsiderSpans []epochSpan
	// wasISR is the ISR before the batch of metadata records that is being applied (the current batch).
	wasISR []int32
	// recovering is set from an unclean election until the leader reports that it has recovered.
	recovering bool
	known      []int32 // the last known ELR
	dirs       []ID    // the log directory ID of each replica; empty if the metadata has none
	// leaders maps each leader epoch to its leader.
	leaders map[int32]int32
	touched bool
}

// Name returns the partition's directory name, such as "orders-0".
func (p *Partition) Name() string { return p.Topic + "-" + strconv.Itoa(int(p.Index)) }

// Member reports whether broker id is in the ISR or the ELR.
func (p *Partition) Member(id int32) bool {
	return slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
}

// Broker is a registered broker.
type Broker struct {
	ID               int32
	Epoch            int64
	Incarnation      ID
	Fenced, Shutting bool
	dirs             []ID
	features         []featureRange
	gone             bool
}

// epochSpan is the range of leader epochs (above, to].
type epochSpan struct{ above, to int32 }

// outsiderElected reports whether a leader may have come from outside the ISR and ELR in the epochs (above,
// to].
func (p *Partition) outsiderElected(above, to int32) bool {
	return slices.ContainsFunc(p.outsiderSpans, func(e epochSpan) bool { return e.above < to && e.to > above })
}

// Strange reports whether the partition may ever have had a leader from outside the ISR and ELR, as after an
// unclean election.
func (p *Partition) Strange() bool { return len(p.outsiderSpans) > 0 }

type partKey struct {
	topic ID
	index int32
}

// State is the metadata that results from replaying the committed records.
type State struct {
	// DefaultMinISR is the brokers' static min.insync.replicas.
	DefaultMinISR int
	// DefaultUnclean is the brokers' static unclean.leader.election.enable.
	DefaultUnclean bool
	// AskedUnclean lists the topics for which an operator has requested an unclean election.
	AskedUnclean []string

	Partitions []*Partition // in creation order; excludes deleted partitions
	Brokers    []*Broker

	topics    map[ID]string
	deleted   map[ID]bool
	histories map[ID]*lifetime.Topic
	parts     map[partKey]*Partition
	features  map[string]int16
	// controllers holds the supported features of each registered controller.
	controllers map[int32][]featureRange
	configs     map[string]string
	next        int64 // the first unallocated producer id
	v           *checker.Verdict
	touched     []*Partition
	fenced      bool           // the current batch of metadata records has fenced or unregistered a broker
	registered  []int32        // the brokers that registered in the current batch
	restarted   []int32        // the brokers in `registered` whose incarnation ID has changed
	finalized   []featureLevel // the feature levels that the current batch has changed
	loading     bool           // a snapshot is loading, and counts as one batch
	snapshotEnd int64          // the end offset of the last loaded snapshot
	// beforeSnapshot holds the partitions as they were before the snapshot that is loading.
	beforeSnapshot map[partKey]*Partition
}

// NewState returns the state before the first record.
func NewState(v *checker.Verdict) *State {
	return &State{
		DefaultMinISR: 1,
		topics:        make(map[ID]string),
		deleted:       make(map[ID]bool),
		histories:     make(map[ID]*lifetime.Topic),
		parts:         make(map[partKey]*Partition),
		features:      make(map[string]int16),
		controllers:   make(map[int32][]featureRange),
		configs:       make(map[string]string),
		v:             v,
	}
}

// load resets the state before a snapshot is replayed. Checks are postponed until [State.loaded], because a
// snapshot orders its records differently from the log: a topic's settings come after its partitions.
func (s *State) load() {
	fresh := NewState(s.v)
	fresh.DefaultMinISR = s.DefaultMinISR
	fresh.DefaultUnclean = s.DefaultUnclean
	fresh.loading = true
	fresh.beforeSnapshot = s.parts
	fresh.AskedUnclean = s.AskedUnclean
	fresh.deleted = s.deleted
	fresh.histories = s.histories
	*s = *fresh
}

// loaded checks the state after a snapshot. A snapshot does not show when replicas joined the ISR, so they
// count as having joined before it.
func (s *State) loaded(end int64) {
	s.judge(end)
	s.loading = false
	s.beforeSnapshot = nil
	s.snapshotEnd = end
}

// skipEpochs handles the leader epochs of p that the checker skipped by loading a snapshot. The parameter
// "now" is p's leader epoch in the snapshot. The skipped elections are unknown, so they are marked as possibly
// unclean. [Replicas.Losses] later finds any lost records by examining the log of the last leader elected in
// those epochs.
func (s *State) skipEpochs(p *Partition, now int32, leads bool) {
	above := int32(-1)
	if was := s.beforeSnapshot[partKey{p.ID, p.Index}]; was != nil {
		above = was.LeaderEpoch
		p.outsiderEpoch = was.outsiderEpoch
		p.outsiderSpans = was.outsiderSpans
		p.ISR = was.ISR
		p.joined = was.joined
	}
	if now <= above {
		return
	}
	p.outsiderSpans = append(p.outsiderSpans, epochSpan{above, now})
	if leads {
		p.outsiderEpoch = now
	}
}

// Find returns the partition with the given topic id and index, or nil.
func (s *State) Find(topic ID, index int32) *Partition { return s.parts[partKey{topic, index}] }

// Named returns the partition with the given directory name, or nil.
func (s *State) Named(name string) *Partition {
	for _, p := range s.Partitions {
		if p.Name() == name {
			return p
		}
	}
	return nil
}

// Broker returns the registered broker with the given id, or nil.
func (s *State) Broker(id int32) *Broker {
	for _, b := range s.Brokers {
		if b.ID == id && !b.gone {
			return b
		}
	}
	return nil
}

// ELR reports whether the feature for eligible leader replicas (KIP-966) is enabled.
func (s *State) ELR() bool { return s.features["eligible.leader.replicas.version"] > 0 }

// Level is the finalized level of a feature.
func (s *State) Level(feature string) int16 { return s.features[feature] }

// Config returns the topic's value of the named setting, or else the dynamic default for all brokers.
func (s *State) Config(topic, name string) (string, bool) {
	for _, key := range []string{"2/" + topic + "/" + name, "4//" + name} {
		if v, ok := s.configs[key]; ok {
			return v, true
		}
	}
	return "", false
}

// MinISR returns the partition's min.insync.replicas, capped at its number of replicas. Replicas that a
// reassignment is still adding do not count.
func (s *State) MinISR(p *Partition) int {
	return min(s.TopicMinISR(p.Topic), len(p.Replicas)-len(p.Adding))
}

// TopicMinISR returns a topic's min.insync.replicas, without capping it at the number of replicas.
func (s *State) TopicMinISR(topic string) int {
	n := s.DefaultMinISR
	if v, ok := s.Config(topic, "min.insync.replicas"); ok {
		if k, err := strconv.Atoi(v); err == nil {
			n = k
		}
	}
	return n
}

// crashesForLoss returns how many crashes it takes to lose committed records, which is the number of replicas
// that are sure to have them. A single crash suffices if ELR is off, or was still off when the ISR shrank to
// one replica.
func (s *State) crashesForLoss(p *Partition) int {
	if !s.ELR() {
		return 1
	}
	return min(s.MinISR(p), p.maxElectable)
}

// apply replays one batch of committed records.
func (s *State) apply(values [][]byte, at int64) {
	if !s.loading {
		s.touched = s.touched[:0]
		s.fenced = false
		s.registered = s.registered[:0]
		s.finalized = s.finalized[:0]
		s.restarted = s.restarted[:0]
	}
	records := make([]any, len(values))
	for i, b := range values {
		rec, err := decode(b)
		if err != nil {
			s.v.Failf(checker.MetadataMatchesLog, "metadata log", "record %d cannot be read: %v", at+int64(i), err)
			return
		}
		if r, ok := rec.(registerBroker); ok {
			s.registered = append(s.registered, r.id)
		}
		records[i] = rec
	}
	for i, rec := range records {
		s.checkVersion(values[i], at+int64(i))
		s.record(rec, at+int64(i))
	}
	if !s.loading {
		s.judge(at)
	}
}

// judge checks the changes made by the batch that was just applied at the given metadata offset.
func (s *State) judge(at int64) {
	for _, p := range s.touched {
		s.checkPartition(p, at)
		p.touched = false
	}
	if s.fenced {
		s.checkFenced(at)
	}
	if len(s.restarted) > 0 && !s.loading {
		s.checkReturned(at)
	}
	if len(s.finalized)+len(s.registered) > 0 {
		s.checkLevels(at)
	}
}

func (s *State) record(rec any, at int64) {
	switch r := rec.(type) {
	case topicRecord:
		s.topics[r.id] = r.name
	case removeTopicRecord:
		name := s.topics[r.id]
		delete(s.topics, r.id)
		s.deleted[r.id] = true
		s.Partitions = slices.DeleteFunc(s.Partitions, func(p *Partition) bool {
			if p.ID == r.id {
				delete(s.parts, partKey{p.ID, p.Index})
			}
			return p.ID == r.id
		})
		for key := range s.configs { //order: each is deleted or not
			if len(key) > 2+len(name) && key[:2] == "2/" && key[2:3+len(name)] == name+"/" {
				delete(s.configs, key)
			}
		}
	case partitionRecord:
		s.partition(r, at)
	case removalsChange:
		s.removals(r, at)
	case partitionChange:
		s.change(r, at)
	case registerBroker:
		if b := s.Broker(r.id); b != nil {
			again := r.epoch == b.Epoch && r.incarnation == b.Incarnation
			if r.epoch <= b.Epoch && !again {
				s.v.Failf(checker.EpochsMonotonic, fmt.Sprintf("broker %d", r.id), "broker epoch %d is not above the previous epoch %d (metadata offset %d)",
					r.epoch, b.Epoch, at)
			}
			if !again {
				s.restarted = append(s.restarted, r.id)
			}
			b.gone = true
		}
		registered := &Broker{ID: r.id, Epoch: r.epoch, Incarnation: r.incarnation, Fenced: r.fenced, Shutting: r.shutting, dirs: r.dirs, features: r.features}
		s.Brokers = append(slices.DeleteFunc(s.Brokers, func(b *Broker) bool { return b.gone }), registered)
		s.fenced = s.fenced || r.fenced
	case unregisterBroker:
		s.Brokers = slices.DeleteFunc(s.Brokers, func(b *Broker) bool { return b.ID == r.id })
		s.fenced = true // unregistering also fences
	case brokerChange:
		if b := s.Broker(r.id); b != nil {
			b.Fenced = r.fenced > 0 || (b.Fenced && r.fenced == 0)
			b.Shutting = r.shutting > 0 || (b.Shutting && r.shutting == 0)
			s.fenced = s.fenced || b.Fenced
			if len(r.dirs) > 0 {
				b.dirs = r.dirs
			}
		}
	case featureLevel:
		before := s.ELR()
		s.features[r.name] = r.level
		s.finalized = append(s.finalized, r)
		if !before && s.ELR() {
			s.enableELR()
		}
	case unregisterController:
		delete(s.controllers, r.id)
	case registerController:
		s.controllers[r.id] = r.features
	case configRecord:
		key := fmt.Sprintf("%d/%s/%s", r.kind, r.res, r.name)
		if r.without {
			delete(s.configs, key)
		} else {
			s.configs[key] = r.value
		}
	case producerIDs:
		if r.next <= s.next && s.next > 0 {
			s.v.Failf(checker.EpochsMonotonic, "producer ids", "the next block begins at %d, not above the previous start %d (metadata offset %d)",
				r.next, s.next, at)
		}
		s.next = r.next
	}
}

// enableELR resets maxElectable when ELR is enabled. Replicas that left an ISR before then are not added to
// the ELR, even if the ISR is below min.insync.replicas.
func (s *State) enableELR() {
	for _, p := range s.Partitions {
		p.maxElectable = 0
		p.noteElectable()
	}
}

// noteElectable updates maxElectable from the current ISR and ELR.
func (p *Partition) noteElectable() { p.maxElectable = max(p.maxElectable, len(p.ISR)+len(p.ELR)) }

func (s *State) touch(p *Partition) {
	if !p.touched {
		p.touched = true
		p.wasISR = slices.Clone(p.ISR)
		s.touched = append(s.touched, p)
	}
}

func (s *State) partition(r partitionRecord, at int64) {
	key := partKey{r.topic, r.index}
	p := s.parts[key]
	if p == nil {
		p = &Partition{Topic: s.topics[r.topic], ID: r.topic, Index: r.index, leaders: make(map[int32]int32), outsiderEpoch: -1, LeaderEpoch: -1, Epoch: -1}
		s.parts[key] = p
		s.Partitions = append(s.Partitions, p)
		if s.loading {
			s.skipEpochs(p, r.leaderEpoch, r.leader >= 0)
		}
	} else if r.leaderEpoch < p.LeaderEpoch || r.epoch <= p.Epoch {
		s.v.Failf(checker.EpochsMonotonic, p.Name(), "leader epoch %d and partition epoch %d do not advance from %d and %d (metadata offset %d)",
			r.leaderEpoch, r.epoch, p.LeaderEpoch, p.Epoch, at)
	}
	s.touch(p)
	p.Placed = at
	s.recordDeletion(p, r.deletedBelow)
	p.ExpiredBelow = r.expiredBelow
	p.join(r.isr, at)
	p.Replicas = r.replicas
	p.ISR = r.isr
	p.ELR = r.elr
	p.known = r.known
	p.Adding = r.adding
	p.Removing = r.removing
	p.Leader = r.leader
	p.LeaderEpoch = r.leaderEpoch
	p.Epoch = r.epoch
	p.dirs = r.dirs
	p.recovering = r.recovering == 1
	p.noteElectable()
}

// join records the offset at which new members join the ISR. Call it before updating p.ISR.
func (p *Partition) join(isr []int32, at int64) {
	was := p.joined
	p.joined = make(map[int32]int64, len(isr))
	for _, id := range isr {
		p.joined[id] = at
		if slices.Contains(p.ISR, id) {
			p.joined[id] = was[id]
		}
	}
}

func (s *State) change(r partitionChange, at int64) {
	p := s.parts[partKey{r.topic, r.index}]
	if p == nil {
		where := fmt.Sprintf("%x-%d", r.topic, r.index)
		s.v.Failf(checker.FilesMatchTopicID, where, "a record changes this partition, which does not exist (metadata offset %d)", at)
		return
	}
	s.touch(p)
	p.noteChange(at)
	was := *p
	set := func(to *[]int32, v []int32) {
		if v != nil {
			*to = v
		}
	}
	if r.isr != nil {
		p.join(r.isr, at)
	}
	set(&p.ISR, r.isr)
	set(&p.ELR, r.elr)
	set(&p.known, r.known)
	set(&p.Replicas, r.replicas)
	if r.replicas != nil {
		p.Placed = at
	}
	set(&p.Adding, r.adding)
	set(&p.Removing, r.removing)
	if r.dirs != nil {
		p.dirs = r.dirs
	}
	if r.recovering >= 0 {
		p.recovering = r.recovering == 1
	}
	if r.leader != -2 {
		p.Leader = r.leader
		p.LeaderEpoch++
		s.noteElection(&was, p)
	}
	p.Epoch++
	p.noteElectable()
	s.checkReassignment(&was, p, at)
}

// NextProducerID returns the first producer ID that no broker has been given.
func (s *State) NextProducerID() int64 { return s.next }
