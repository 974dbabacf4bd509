package replica

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
)

// reconciler makes the hosted replicas match the metadata. No other part adds or removes a replica, or changes
// its role, fetcher or settings.
//
// reconciler.gate is a lock that serializes four operations: applying a metadata change, creating logs in the
// background, reloading a repaired log, and letting an elected replica lead once it has recovered from the
// object store. It is taken before any partition's locks. While it is free, every online partition agrees with
// env.image, which the simulator checks (see startAudit).
type reconciler struct {
	env         *brokerEnv
	catalog     *catalog
	logs        *logOpener
	backlog     *backlog
	fetchers    *fetcherPool
	isr         *isrKeeper
	moves       *dirMoves
	maintenance *maintenance
	incarnation meta.UUID          // the ID with which this broker process registers
	created     func(*task.T, Key) // if set, called when a retried log creation succeeds

	gate         task.Gate
	lastSettings task.Published[derivedSettings] // the cache of settingsOf
}

func (r *reconciler) init() {
	r.gate.Init(r.env.rt, "replica.reconciler.gate")
	r.lastSettings.Init(r.env.rt, new(derivedSettings))
}

// start starts the tasks that create logs in the background, and the simulator's audit.
func (r *reconciler) start() {
	r.env.group.Go("deferred logs", r.createDeferred)
	r.env.group.Go("new logs", r.createBacklog)
	startAudit(r.env, r.catalog.all, &r.gate)
}

// apply brings the replicas in line with a metadata change.
func (r *reconciler) apply(t *task.T, d *meta.Delta) {
	r.gate.Enter(t)
	defer r.gate.Leave(t)
	if len(d.Brokers) > 0 {
		r.env.brokers.Store(registrationsOf(d.To))
	}
	r.env.image.Store(d.To)
	if d.From.Offset < 0 {
		r.catalog.setDeletedTopics(d.Deleted)
	}
	var work []assignment
	var deleted []*meta.Topic
	for i := range d.Topics {
		topic := &d.Topics[i]
		if topic.New == nil {
			deleted = append(deleted, topic.Old)
			continue
		}
		for _, index := range topic.Changed() {
			// The first image after startup lists every replica as new. Do not set assignment.fresh for those: they may
			// already have a log in an offline directory.
			before := topic.Old.Partition(index)
			fresh := d.From.Offset >= 0 && (before == nil || !slices.Contains(before.Replicas, r.env.self))
			work = append(work, assignment{topic: topic.New, index: index, fresh: fresh, atStart: d.From.Offset < 0})
		}
	}
	r.deleteTopics(t, deleted)
	r.raiseMinISR(d)
	if d.From.Offset < 0 || len(d.Brokers)+len(d.Configs) > 0 {
		r.fetchers.resize(d.To)
	}
	r.assignAll(t, d.To, append(r.backlog.postpone(work), r.postponedLeaders(d)...))
	if d.From.Offset < 0 {
		r.logs.discardUnclaimed(t)
		r.logs.dropFutures(t)
	}
	r.moves.wake()
	r.configsChanged(t, d)
	if len(d.Brokers) > 0 {
		r.brokersChanged()
	}
	r.maintenance.metadataChanged(d, r.registered(d.To))
}

// brokersChanged wakes the fetchers and delayed operations that wait for another broker to become reachable or
// to be fenced.
func (r *reconciler) brokersChanged() {
	r.fetchers.wakeAll()
	r.env.news.publish(r.env.rt.Now(), r.env.purgatory) // a follower that has just been unfenced joins the ISR at its next fetch
	for _, p := range r.catalog.all() {
		// A fenced broker no longer holds the high or low watermark back, so delayed operations may now complete.
		// advanceHighWatermark checks them if the high watermark moves. If it does not move, check them here.
		if !p.advanceHighWatermark() {
			r.env.purgatory.Check(&p.Committed)
		}
	}
}

// registered reports whether the metadata has the registration that this broker made since it last started,
// which r.incarnation identifies. If r.incarnation is zero, the result is always true.
func (r *reconciler) registered(image *meta.Image) bool {
	b := image.Broker(r.env.self)
	return r.incarnation == meta.UUID{} || (b != nil && b.IncarnationID == r.incarnation)
}

// postponedLeaders returns the partitions that waited for this broker's registration before leading, if d
// contains that registration. It omits partitions that d changes, because the caller handles those anyway.
func (r *reconciler) postponedLeaders(d *meta.Delta) (work []assignment) {
	if r.registered(d.From) || !r.registered(d.To) {
		return nil
	}
	for topic := range d.To.Topics() {
		for i, p := range topic.Partitions {
			if p.Leader == r.env.self && d.From.Partition(topic.ID, int32(i)) == p {
				work = append(work, assignment{topic: topic, index: int32(i)})
			}
		}
	}
	return work
}

// assignment is a partition whose metadata changed.
type assignment struct {
	topic *meta.Topic
	index int32
	fresh bool // the change added the replica, so any log in an offline directory is obsolete
	// atStart is set for the first metadata image after the broker starts.
	atStart bool
	planned *storage.Dir // the directory for a fresh replica's log, or nil
}

func (a assignment) key() Key               { return Key{a.topic.ID, a.index} }
func (a assignment) name() partitionName    { return partitionName{a.topic.Name, a.index} }
func (a assignment) state() *meta.Partition { return a.topic.Partitions[a.index] }

// A change of many partitions is spread over several tasks even if it needs no sync.
const (
	assignTasks = 8
	assignAlone = 4 // for up to this many partitions, assignAll starts extra tasks only after a sync
)

func (r *reconciler) assignAll(t *task.T, image *meta.Image, work []assignment) {
	defer r.logs.forgetStrayStarts(t)
	defer r.catalog.unlistRemoved()
	r.catalog.planDirs(r.env.dirs, r.env.config(), r.env.self, work)
	tasks := assignTasks
	if len(work) <= task.Knob(r.env.rt, "assign-alone", 1, assignAlone) {
		tasks = 1
	}
	task.Spread(t, "assign", tasks, task.DiskTasks, len(work), func(t *task.T, i int) { r.assign(t, image, work[i]) })

	if slices.ContainsFunc(work, r.awaitsFollower) {
		r.env.news.publish(t.Now(), r.env.purgatory)
	}
}

// awaitsFollower reports whether this broker leads the partition, and a follower has not fetched it in this leader epoch.
func (r *reconciler) awaitsFollower(a assignment) bool {
	p, err := r.catalog.lookup(a.key())
	if err != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader != nil && p.leader.AwaitsFirstFetch()
}

// assign creates or removes one replica, or changes its role, to match the metadata.
func (r *reconciler) assign(t *task.T, image *meta.Image, a assignment) {
	k := a.key()
	state := a.state()
	if !slices.Contains(state.Replicas, r.env.self) {
		r.remove(t, k)
		return
	}
	p, err := r.host(t, image, a)
	if err == nil {
		err = p.applyRole(t, state, r.registered(image))
	}
	if err == nil {
		r.fetchers.assign(p, registration(state))
		r.catalog.noteLeader(k, state, p.replacement.empty.Load())
	}
	if state.CleanupPaused() {
		r.maintenance.pauses.assigned.Raise()
	}
	if err != nil && !errors.Is(err, storage.ErrClosed) {
		r.assignFailed(a, err)
	}
}

// assignFailed records a replica's failure and emits an event for it.
func (r *reconciler) assignFailed(a assignment, err error) {
	previous := r.catalog.setFailure(a.key(), err)
	if noID, ok := errors.AsType[*unidentifiedError](err); ok && noID.electing {
		if _, known := errors.AsType[*unidentifiedError](previous); !known {
			r.env.emit(topicIDMissing{noID})
		}
		return
	}
	switch {
	case isDeferred(err) && isDeferred(previous), errors.Is(err, errMissing) && errors.Is(previous, errMissing):
		// An earlier attempt emitted the event.
	case errors.Is(err, errMissing):
		// Report the missing log only if the replica is in the ISR or an ELR list. Any other replica may simply have
		// been assigned while this broker was down.
		if r.env.expectsRecords(a.state()) {
			r.env.emit(replicaMissing{a.topic.Name, a.index})
		}
	default:
		r.env.emit(event.PartitionFailed{Topic: a.topic.Name, Partition: a.index, Err: err})
	}
}

// host returns the assigned partition. If it is not hosted yet, host adds it with a loaded or a new log.
func (r *reconciler) host(t *task.T, image *meta.Image, a assignment) (*Partition, error) {
	p, loaded, future := r.catalog.claim(a)
	if p != nil {
		return p, nil
	}
	log := r.logs.chooseNewest(t, loaded, a.state())

	// A folder that has lost its topic ID may still hold this partition's only records. If an empty log took its place
	// before another replica leads, it could be elected and assign the same offsets again.
	if log != nil && unidentified(log) {
		if err := r.logs.setAsideUnidentified(t, a, log); err != nil {
			return nil, err
		}
		log = nil
	}
	cfg := r.env.config()
	settings := r.settingsOf(cfg, image, a.topic.Name, a.key())
	var err error
	if log == nil {
		log, err = r.logs.openNew(t, a, future, logConfig(cfg, settings))
	} else {
		err = r.logs.reuse(t, a, log, logConfig(cfg, settings))
	}
	if err != nil {
		return nil, err
	}
	p = newPartition(r.env, r.isr, a.key(), log, settings)
	r.moves.attach(p)
	r.maintenance.attachTiering(p, r)

	// The log reports tell the controller of this flag. An empty replacement must not be elected while another replica
	// may have records, because that replica would truncate its log to match.
	if p.replacement.replacesLost(a.state()) {
		p.replacement.empty.Store(true)
	}
	r.catalog.add(p)
	if future != nil {
		r.catalog.takeFuture(p.key)
		p.moves.Resume(t, future, a.state())
	}
	return p, nil
}

func (r *reconciler) deleteTopics(t *task.T, topics []*meta.Topic) {
	var keys []Key
	for _, topic := range topics {
		for i := range topic.Partitions {
			k := Key{topic.ID, int32(i)}
			r.backlog.cancel(k)
			keys = append(keys, k)
		}
		r.catalog.forgetPreferredDirs(topic)
	}
	task.Overlap(t, "delete logs", len(keys), func(t *task.T, i int) { r.remove(t, keys[i]) })
}

// remove closes a replica and deletes its log. The replica stays in the result of catalog.all until
// catalog.unlistRemoved is called.
func (r *reconciler) remove(t *task.T, k Key) {
	why := removalReason(r.env.image.Load(), k, r.env.self)
	p := r.catalog.remove(k)
	if p == nil {
		r.logs.dropWithheld(t, k, why)
		r.logs.dropFuture(t, k)
		return
	}
	r.fetchers.assign(p, partition.Registration{Leader: meta.NoLeader})
	if cancelMove := p.close(); cancelMove != nil {
		cancelMove(t)
	}
	r.env.metrics.RemoveReplica(p.topic)
	if err := deleteLog(t, p.log, why); err != nil {
		r.env.emit(event.PartitionFailed{Topic: p.topic, Partition: k.Partition, Err: err})
	}
}

// reload reloads the log of p after damage in it has been repaired, and gives the replica its leader or
// follower role again.
func (r *reconciler) reload(t *task.T, p *Partition) error {
	r.gate.Enter(t)
	defer r.gate.Leave(t)
	p.reloading.Store(true)
	defer p.reloading.Store(false)
	if err := p.log.Integrity().Reload(t); err != nil || p.isClosed() {
		return err
	}
	r.fetchers.assign(p, partition.Registration{Leader: meta.NoLeader}) // detach p from its fetcher, which gave up on the damaged log
	image := r.env.image.Load()
	r.assign(t, image, assignment{topic: image.TopicByID(p.key.Topic), index: p.key.Partition})
	r.moves.wake()
	return nil
}

// remoteRecovered lets an elected replica lead after it has recovered from the object store.
func (r *reconciler) remoteRecovered(t *task.T, p *Partition, leaderEpoch int32, generation int64) {
	r.gate.Enter(t)
	defer r.gate.Leave(t)
	p.Tier.markRecovered(leaderEpoch, generation)
	r.resumeElection(t, p)
}

// resumeElection calls r.assign again for a replica that was elected leader but has been waiting to recover
// from the object store. The caller holds r.gate.
func (r *reconciler) resumeElection(t *task.T, p *Partition) {
	if role := p.Tier.role(); role.Recovers && !role.Gone {
		image := r.env.image.Load()
		r.assign(t, image, assignment{topic: image.TopicByID(p.key.Topic), index: p.key.Partition})
	}
}
