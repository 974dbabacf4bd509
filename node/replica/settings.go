package replica

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/storage"
)

// settingInputs holds all that a partition's settings depend on.
type settingInputs struct {
	broker    *config.Config
	overrides meta.Config
	kind      config.TopicKind
	paused    bool
}

func inputsOf(broker *config.Config, image *meta.Image, topic string, k Key) settingInputs {
	kind := config.KindOf(topic, image.Partition(k.Topic, k.Partition).SoleReplica())
	return settingInputs{broker, image.Config(meta.TopicResource, topic), kind, cleanupPaused(image, k)}
}

func (in *settingInputs) equal(other *settingInputs) bool {
	return in.broker == other.broker && in.kind == other.kind && in.paused == other.paused && slices.Equal(in.overrides, other.overrides)
}

// resolve returns the settings by which a replica acts. It has no retention while its cleanup is paused.
func (in *settingInputs) resolve() config.Topic {
	topic := in.broker.ForTopic(in.kind).Topic(in.overrides.Map())
	if in.paused {
		topic.RetentionMs = -1
		topic.RetentionBytes = -1
	}
	return topic
}

// changedInputs returns the partitions whose own state changes their settings: a pause begins or ends, or they begin or
// cease to have one replica.
func changedInputs(d meta.TopicDelta) []int32 {
	return slices.DeleteFunc(d.Changed(), func(i int32) bool {
		old, now := d.Old.Partition(i), d.New.Partition(i)
		return old.CleanupPaused() == now.CleanupPaused() && (old == nil || old.SoleReplica() == now.SoleReplica())
	})
}

// derivedSettings holds a topic's settings and the inputs from which they were computed.
type derivedSettings struct {
	inputs settingInputs
	topic  config.Topic
}

// settingsOf returns the settings of a partition. It caches the last result, so consecutive calls with the same inputs
// return the same pointer.
func (r *reconciler) settingsOf(broker *config.Config, image *meta.Image, topic string, k Key) *config.Topic {
	inputs := inputsOf(broker, image, topic, k)
	last := r.lastSettings.Load()
	if !last.inputs.equal(&inputs) {
		last = &derivedSettings{inputs, inputs.resolve()}
		r.lastSettings.Store(last)
	}
	return &last.topic
}

// raiseMinISR applies any increase of min.insync.replicas in d. It must run before d's partition changes are
// applied. When an ISR shrinks below the new value, the controller assumes that the high watermark stops, and
// keeps the removed replicas eligible to lead. A leader that still used the old value could commit records
// that those replicas lack. configsChanged applies a decrease after the partition changes.
func (r *reconciler) raiseMinISR(d *meta.Delta) {
	r.eachReconfigured(d, func(p *Partition, next *config.Topic) {
		if now := *p.Settings(); now.MinInsyncReplicas < next.MinInsyncReplicas {
			now.MinInsyncReplicas = next.MinInsyncReplicas
			p.settings.Store(&now)
		}
	})
}

// configsChanged applies changed broker and topic settings.
func (r *reconciler) configsChanged(t *task.T, d *meta.Delta) {
	if len(d.Configs) == 0 && !slices.ContainsFunc(d.Topics, func(topic meta.TopicDelta) bool { return len(changedInputs(topic)) > 0 }) {
		return
	}
	cfg := r.env.config()
	var newlyTiered []*storage.Dir
	var remote []*Partition
	r.eachReconfigured(d, func(p *Partition, settings *config.Topic) {
		configure := func(l *storage.Log) {
			becomesTiered := settings.Tiering.Enabled && !l.Config().Tiered
			if becomesTiered && l.LogStartOffset() > 0 && !slices.Contains(newlyTiered, l.Dir()) {
				newlyTiered = append(newlyTiered, l.Dir())
			}
			l.SetConfig(logConfig(cfg, settings))
		}
		p.settings.Store(settings)
		configure(p.log)
		p.replacement.check(d.To.Partition(p.key.Topic, p.key.Partition))
		if f := r.moves.futureOf(p); f != nil {
			configure(f)
		}
		p.commits.syncTail(t)
		p.advanceHighWatermark()
		p.notifyWaiters()
		if p.Tier.remote != nil {
			remote = append(remote, p)
		}
	})
	task.Overlap(t, "reconfigure tiering", len(remote), func(t *task.T, i int) {
		_ = remote[i].log.Tier().FinishDisabling(t) // the error needs no handling here, because a failure already takes the log offline
		r.resumeElection(t, remote[i])
	})
	// Checkpoint the log start offsets of the logs that have just become tiered. Their oldest records may soon be
	// only in the object store, so the name of the first local segment will no longer give the log start offset.
	for _, dir := range newlyTiered {
		_ = dir.Checkpoints().WriteLogStarts(t) // the error needs no handling here, because a failure already takes the directory offline
	}
}

// eachReconfigured calls fn for each partition whose settings may have changed. A change of the broker's
// settings affects all partitions, because topics inherit them. fn may be called twice for a partition.
func (r *reconciler) eachReconfigured(d *meta.Delta, fn func(*Partition, *config.Topic)) {
	reconfigure := func(p *Partition) {
		if p != nil {
			fn(p, r.settingsOf(r.env.config(), d.To, p.topic, p.key))
		}
	}
	if d.ChangesBrokerSettings() {
		for _, p := range r.catalog.all() {
			reconfigure(p)
		}
		return
	}

	for _, resource := range d.Configs {
		if topic := d.To.Topic(resource.Name); topic != nil && resource.Type == meta.TopicResource {
			for i := range topic.Partitions {
				reconfigure(r.catalog.hosted(Key{topic.ID, int32(i)}))
			}
		}
	}
	for _, topic := range d.Topics {
		for _, i := range changedInputs(topic) {
			reconfigure(r.catalog.hosted(Key{topic.ID, i}))
		}
	}
}
