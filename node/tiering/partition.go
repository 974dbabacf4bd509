package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/config"
	"seedlog/node/tiering/plan"
	"seedlog/node/tiering/remotelog"
	"seedlog/storage"
)

// Replica is a partition replica on this broker. Only the methods with a *task.T parameter may block.
type Replica interface {
	Log() *storage.Log
	Settings() *config.Topic
	Role() Role
	// MayExpire reports whether retention may raise the log start to an offset. A mirror records that deletion first.
	MayExpire(t *task.T, start int64) bool
	// Changed makes waiting requests check the partition again.
	Changed()
	// WhileNotLeading runs the given function, and keeps the replica's role from changing until it returns. If the
	// replica is the leader, or its leader epoch is not leaderEpoch, it returns storage.ErrInterrupted instead.
	WhileNotLeading(t *task.T, leaderEpoch int32, change func() error) error
	// Recovered lets an elected replica start leading. It is called once the local log continues the remote log of
	// the given generation; see remotelog.Location.
	Recovered(t *task.T, leaderEpoch int32, generation int64)
}

// Role describes whether a replica is the leader in a leader epoch.
type Role struct {
	LeaderEpoch int32
	Leads       bool
	// Recovers means that the replica was elected, but must not act as leader until its log continues the remote
	// log.
	Recovers bool
	Gone     bool
}

// Partition is the tiered storage of one replica. It caches the manifest and serves reads. Its copier and its catchUpWorker do
// the background work.
type Partition struct {
	m       *Manager
	replica Replica
	loads   task.Int64  // counts the calls of Loaded
	loaded  task.Signal // raised by Loaded

	copier copier
	worker catchUpWorker

	mu              task.Mutex      // guards what follows
	stored          *cachedManifest // the newest manifest that was read or written, or nil
	reload          bool            // a reader needs the manifest to be read again
	reloadAt        clock.Instant
	readers         readers
	gaps            []gap // known offset ranges without records, the most recently noted last
	restart         *restartRequest
	wroteIn         int32 // the highest leader epoch in which this process began a manifest change, or -1
	firstSeen       int64 // the sequence number of the first manifest that this process saw, or saw after a rebuild, or 0
	failure         error // the error of the latest background work, or nil; see finish
	failingSince    clock.Instant
	suspect         *suspect
	pendingDeletion volume // the segments that this leader has dropped from the manifest, and then failed to delete
}

// cachedManifest is a manifest as the store had it. It is never changed.
type cachedManifest struct {
	remotelog.Manifest
	version objstore.Version
	// The replica's leader epoch and local log start offset, as they were just before it read the manifest.
	readInEpoch      int32
	readAtLocalStart int64
}

// NewPartition returns the tiered storage of a replica, which does nothing while its topic is not tiered.
func (m *Manager) NewPartition(r Replica) *Partition {
	p := &Partition{m: m, replica: r, wroteIn: -1}
	p.copier = copier{p: p, m: m, replica: r}
	p.worker = catchUpWorker{p: p, m: m, replica: r}
	p.mu.Init(m.tasks.Runtime(), "tiering.Partition")
	p.loaded.Init(m.tasks.Runtime(), "tiering.Partition.loaded")
	return p
}

// view is a snapshot of a replica's role and the location of its remote log. Background work takes one when it
// starts; see [Partition.isCurrent].
type view struct {
	Role
	at remotelog.Location
}

// view returns the replica's current role and remote location. The bool is false unless the replica is tiered
// and in service.
func (p *Partition) view() (view, bool) {
	log := p.replica.Log()
	cfg := log.Config()
	v := view{p.replica.Role(), remotelog.Location{Topic: log.TopicID(), Generation: cfg.TierGeneration, Partition: log.Partition()}}
	return v, cfg.Tiered && !v.Gone && log.Err() == nil
}

// isCurrent reports whether the replica's role and remote location still match the view.
func (p *Partition) isCurrent(v view) bool {
	current, ok := p.view()
	return ok && current == v
}

// known returns the last manifest seen at a location, or nil.
func (p *Partition) known(at remotelog.Location) *cachedManifest {
	p.mu.Lock()
	defer p.mu.Unlock()

	// The location includes the generation. The objects of a manifest from before tiering was last disabled are being
	// deleted, so that manifest must not justify an eviction.
	if p.stored == nil || p.stored.Location != at {
		return nil
	}
	return p.stored
}

// refresh reads the manifest from the store and caches it. It returns errManifestLost if the manifest is
// damaged, is older than the cached one, or lacks offsets that the replica has evicted. See [copier.maintain]
// for the overview.
func (p *Partition) refresh(t *task.T, v view) (*cachedManifest, error) {
	before := &remotelog.Manifest{Location: v.at}
	if s := p.known(v.at); s != nil {
		before = &s.Manifest
	}

	// The log is consulted before the request. An eviction during the request may rely on a newer manifest, and would
	// make the one that is read here look as if it had lost offsets.
	log := p.replica.Log()
	lacksStart := log.LogStartOffset() < log.LocalStartOffset() && !log.Shortening().Emptied() // lost segments prove no upload
	expected := log.Tier().HasEvicted() && lacksStart
	evicted := log.Tier().EvictedBelow()
	s := cachedManifest{readInEpoch: v.LeaderEpoch, readAtLocalStart: log.LocalStartOffset()}
	var err error
	s.Manifest, s.version, err = readManifest(t, p.m.env.Objects, before)
	if isLoss(err) {
		return nil, fmt.Errorf("%w: %w", err, errManifestLost)
	} else if err != nil {
		return nil, err
	}

	// A missing manifest reads as an empty one, which is right only before the first commit. If this replica has evicted
	// records, an empty or older manifest would make them look deleted, and the next commit would make that final.
	older := s.ID.Sequence < before.ID.Sequence
	missing := expected && !s.Exists()
	if older || missing || max(s.End, log.LogStartOffset()) < evicted {
		return nil, fmt.Errorf("%s: %w", v.at.ManifestKey(), errManifestLost)
	}

	if err := p.checkManifest(t, v, &s); err != nil {
		return nil, err
	}
	return p.publish(s), nil
}

// publish caches s in p.stored, unless the cached manifest is newer. It returns the manifest that is now
// cached.
func (p *Partition) publish(s cachedManifest) *cachedManifest {
	p.mu.Lock()
	p.firstSeen = cmp.Or(p.firstSeen, s.ID.Sequence)
	old := p.stored
	if old != nil && old.Location == s.Location {
		if old.ID.Sequence > s.ID.Sequence {
			s.Manifest = old.Manifest
			s.version = old.version
		} else if s.ID.Sequence >= old.ID.Sequence+remotelog.RebuildStep {
			// The manifest was rebuilt, so the known gaps and failures may concern objects that it no longer lists.
			p.gaps = nil
			p.suspect = nil
			p.firstSeen = s.ID.Sequence // a rebuild can give old records new sequence numbers
		}
		s.readInEpoch = max(s.readInEpoch, old.readInEpoch)
		s.readAtLocalStart = max(s.readAtLocalStart, old.readAtLocalStart)
	}
	if old == nil || old.Location.Generation <= s.Location.Generation {
		p.stored = &s
	}
	p.mu.Unlock()
	p.Loaded()
	return &s
}

// Loaded implements cache.Waiter.
func (p *Partition) Loaded() {
	p.loads.Add(1)
	p.loaded.Raise()
	p.replica.Changed()
}

// Loads returns a counter that changes whenever a pending read may succeed.
func (p *Partition) Loads() int64 { return p.loads.Load() }

// offsets returns the local log's offsets as a plan.Log with no Segments.
func (p *Partition) offsets() plan.Log {
	log := p.replica.Log()
	local := log.LocalStartOffset() // read before Offsets; if the log start offset overtakes this value meanwhile, the max below corrects that
	o := log.Offsets()
	return plan.Log{
		Start: o.LogStart, LocalStart: max(local, o.LogStart),
		LastStable: o.LastStable, HighWatermark: o.HighWatermark, End: o.LogEnd,
		EpochAt: log.Epochs().At,
	}
}

// describe returns the log's offsets and segments.
func (p *Partition) describe(t *task.T) plan.Log {
	l := p.offsets()
	for _, s := range p.replica.Log().Tier().Spans(t) {
		l.Segments = append(l.Segments, plan.Segment(s))
	}
	return l
}

// Stats is the state of a replica's tiered storage.
type Stats struct {
	Tiered bool
	// Known is true if this replica has read the manifest. A follower reads the manifest only on demand.
	Known      bool
	LocalStart int64
	// RemoteEnd is the first offset that is not uploaded.
	RemoteEnd, RemoteBytes, RemoteSegments int64
	// LagBytes and LagSegments are the size and number of a leader's sealed segments that are not known to be
	// uploaded.
	LagBytes, LagSegments int64
	// DeleteLagBytes and DeleteLagSegments describe the remote segments below the log start that a leader has yet to delete.
	DeleteLagBytes, DeleteLagSegments int64
	// Failing is the time since background work began to fail, or since a remote object was found to be lost. Err
	// is the latest error.
	Failing time.Duration
	Err     error
}

// Stats returns the state without a request to the store.
func (p *Partition) Stats() Stats {
	v, tiered := p.view()
	if !tiered {
		return Stats{}
	}
	l := p.offsets()
	now := p.m.tasks.Runtime().Now()
	out := Stats{Tiered: true, LocalStart: l.LocalStart}
	var expired volume
	if s := p.known(v.at); s != nil {
		expired.addBelow(s, l.Start)
		out.Known = true
		out.RemoteEnd = s.End
		out.RemoteBytes = s.Bytes()
		out.RemoteSegments = int64(len(s.Entries))
	}
	if v.Leads && !p.replica.Settings().Tiering.CopyDisabled {
		segments := p.replica.Log().Segments()
		for i := 1; i < len(segments); i++ {
			if segments[i].BaseOffset > max(out.RemoteEnd, l.Start) {
				out.LagBytes += segments[i-1].Size
				out.LagSegments++
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if v.Leads {
		out.DeleteLagBytes = expired.bytes + p.pendingDeletion.bytes
		out.DeleteLagSegments = expired.segments + p.pendingDeletion.segments
	}
	if p.failure != nil {
		out.Failing = max(now.Sub(p.failingSince), 1)
		out.Err = p.failure
	} else if x := p.suspect; x != nil && x.lost != nil && x.to > l.Start && x.key.at == v.at {
		out.Failing = max(now.Sub(x.first), 1)
		out.Err = x.lost
	}
	return out
}

// volume is the number and the size of some remote segments.
type volume struct{ segments, bytes int64 }

// addBelow adds the segments of s whose records are all below an offset.
func (v *volume) addBelow(s *cachedManifest, offset int64) {
	for _, e := range s.Entries {
		if e.End > offset {
			return
		}
		if !e.IsGap() {
			v.segments++
			v.bytes += e.Bytes
		}
	}
}

// notePendingDeletion counts the segments that x has dropped from the manifest, until forgetPendingDeletion is called.
func (p *Partition) notePendingDeletion(x *change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pendingDeletion.addBelow(x.base, x.next.Start)
}

func (p *Partition) forgetPendingDeletion() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pendingDeletion = volume{}
}

// finish notes the outcome of background work, counts the failures in a row, and returns when to try again.
func (p *Partition) finish(t *task.T, v view, err error, failures *int) (retryAt clock.Instant) {
	now := t.Now()
	if err != nil && p.wasInterrupted(t, v, err) {
		return now.Add(p.m.backoff(1))
	}
	p.mu.Lock()
	if err != nil && p.failure == nil {
		p.failingSince = now
	}
	if err != nil || *failures > 0 || failures == &p.copier.failures {
		p.failure = err
	}
	p.mu.Unlock()
	if err == nil {
		*failures = 0
		return clock.Never
	}
	*failures++
	p.m.count(&p.m.totals.TaskErrors, 1)
	if n := *failures; n&(n-1) == 0 { // report only at powers of two
		p.m.env.Emit(Failed{p.id(), int64(n), err})
	}
	return now.Add(p.m.backoff(*failures))
}

// wasInterrupted reports whether err means that background work was interrupted, which does not count as a failure.
func (p *Partition) wasInterrupted(t *task.T, v view, err error) bool {
	return t.Stopping() || errors.Is(err, storage.ErrInterrupted) || !p.isCurrent(v)
}
