package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller/logreport"
	"seedlog/node/meta"
	"seedlog/node/tagged"
)

// A broker has these state transitions:
//
//	fenced              -> unfenced             it has read its own registration
//	unfenced            -> fenced               its session expires, it requests fencing, or it stops and leads nothing
//	unfenced            -> controlled shutdown  it wants to stop and leads a partition
//	controlled shutdown -> fenced, may stop     it leads nothing, and every active broker has read that
//
// A broker in controlled shutdown is not elected and joins no ISR until it registers again.

// transition is the effect of a heartbeat on a broker's state.
type transition uint8

const (
	staysFenced transition = iota
	staysUnfenced
	staysInShutdown
	becomesFenced
	becomesUnfenced
	beginsShutdown
	mayStop // the broker may stop now
)

// heartbeat renews a session and moves the broker between its states.
func (bc *brokerControl) heartbeat(r *kmsg.BrokerHeartbeatRequest, in Input) Decision {
	resp := r.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsFenced = true
	if err := checkEpoch(bc.image, r.BrokerID, r.BrokerEpoch); err != nil {
		resp.ErrorCode = err.code
		return Decision{Response: resp}
	}
	b := bc.image.Broker(r.BrokerID)
	bc.balancer.noteFirstHeartbeat(b.ID, in.Now) // before the session counts as heard
	x := bc.sessions.renew(b, r, in.Now)
	if bc.sessions.noteImpairment(x, r, in.Now) {
		bc.elections.watchImpaired(in.Now)
	}
	bc.sessions.noteTrouble(x)
	reports, supported := logreport.Read(r)
	if !supported && !x.noReports { // this broker cannot report its log ends, so retry any unclean election that waits for them
		bc.elections.retryUnclean(in.Now)
	}
	x.noReports = !supported
	resp.IsCaughtUp = x.caughtUp(b, r.CurrentMetadataOffset)
	records := bc.offlineDirs(b, r.OfflineLogDirs)
	records = append(records, bc.cordonDirs(b, r.CordonedLogDirs)...)
	next := bc.after(records)
	b = next.image.Broker(r.BrokerID)
	v := next.nextTransition(b, x, r)
	waitEnded := bc.sessions.noteRestart(b, r, v, in.Now)
	moved := next.transitionRecords(b, v)
	if waitEnded && v == staysUnfenced {
		moved = next.partitions.endWait(b.ID)
	}
	if len(reports) > 0 {
		next = next.after(moved)
	}
	records = slices.Concat(records, moved, next.partitions.takeReports(x, reports, in.Now))
	resp.IsFenced = v == staysFenced || v == becomesFenced || v == mayStop
	resp.ShouldShutdown = v == mayStop
	if r.WantShutdown && len(moved) > 0 && b.Active() {
		bc.departedAt = in.NextOffset + int64(len(records)) - 1
	}
	switch v {
	case beginsShutdown:
		x.shutdownOffset = in.NextOffset + int64(len(records)) - 1
	case becomesFenced, mayStop:
		x.shutdownOffset = -1
	}
	return Decision{Records: records, Response: resp}
}

// nextTransition returns the transition that a heartbeat causes.
func (bc *brokerControl) nextTransition(b *meta.Broker, x *session, r *kmsg.BrokerHeartbeatRequest) transition {
	wantsFence := r.WantFence || allOffline(b, r.OfflineLogDirs)
	healthy := !wantsFence && !x.impairment.DiskStalled
	departedAt := min(bc.departedAt, bc.image.Offset) // a decision is repeated if its records could not be appended
	switch {
	case b.Fenced && r.WantShutdown:
		return mayStop
	case b.Fenced && healthy && x.caughtUp(b, r.CurrentMetadataOffset):
		return becomesUnfenced
	case b.Fenced:
		return staysFenced
	case wantsFence && r.WantShutdown:
		return mayStop
	case wantsFence:
		return becomesFenced
	case b.InControlledShutdown:
		return bc.shutdownTransition(b, x)
	case !r.WantShutdown:
		return staysUnfenced
	case !leads(bc.image, b.ID):
		return mayStop
	case r.CurrentMetadataOffset < departedAt && !x.ignoresNotices:
		// The broker may count on a successor that has left since, or may not know yet that it has become a leader.
		return staysUnfenced
	}
	return beginsShutdown
}

// shutdownTransition lets a broker stop once it leads no partition and every active broker has read the
// records that moved its leaderships.
func (bc *brokerControl) shutdownTransition(b *meta.Broker, x *session) transition {
	if leads(bc.image, b.ID) || x.shutdownOffset > bc.sessions.lowestActiveOffset() {
		return staysInShutdown
	}
	return mayStop
}

// transitionRecords returns the records that carry out a transition.
func (bc *brokerControl) transitionRecords(b *meta.Broker, v transition) []meta.Record {
	switch v {
	case becomesUnfenced:
		return bc.unfence(b)
	case beginsShutdown:
		return bc.beginShutdown(b)
	case becomesFenced:
		return bc.fence(b)
	case mayStop:
		if !b.Fenced {
			return bc.fence(b)
		}
	}
	return nil
}

// fence returns the records that fence b and remove it from its leaderships and ISRs.
func (bc *brokerControl) fence(b *meta.Broker) []meta.Record {
	records := bc.partitions.partitionUpdates(brokerEvent{removed: b.ID, added: -1, unclean: -1}, inISR(b.ID))
	return append(records, bc.registrationChange(b, 1, 0))
}

// unfence unfences a broker and holds elections for its leaderless partitions.
func (bc *brokerControl) unfence(b *meta.Broker) []meta.Record {
	records := []meta.Record{bc.registrationChange(b, -1, 0)}
	if b.InControlledShutdown { // a stopping broker must not be elected
		return records
	}
	leaderless := func(p *meta.Partition) bool { return p.Leader < 0 && slices.Contains(p.Replicas, b.ID) }
	return append(records, bc.partitions.partitionUpdates(brokerEvent{removed: -1, added: b.ID, unclean: -1}, leaderless)...)
}

// beginShutdown returns the records that put b into controlled shutdown and remove it from its leaderships and
// ISRs.
func (bc *brokerControl) beginShutdown(b *meta.Broker) []meta.Record {
	report, _ := bc.sessions.handOverReport(b.ID)
	records := bc.partitions.partitionUpdates(brokerEvent{removed: b.ID, added: -1, unclean: -1, behind: report.Behind}, inISR(b.ID))
	return append([]meta.Record{bc.registrationChange(b, 0, 1)}, records...)
}

func (bc *brokerControl) registrationChange(b *meta.Broker, fenced, shutdown int8) meta.Record {
	return meta.Record{Version: meta.BrokerRegistrationChangeVersion(bc.image.MetadataVersion()),
		Body: &meta.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: fenced, InControlledShutdown: shutdown}}
}

// offlineDirs unregisters a broker's failed directories, and removes their replicas from ISRs and leadership.
func (bc *brokerControl) offlineDirs(b *meta.Broker, offline []meta.UUID) []meta.Record {
	online := slices.DeleteFunc(slices.Clone(b.LogDirs), func(d meta.UUID) bool { return slices.Contains(offline, d) })
	if len(online) == len(b.LogDirs) || len(online) == 0 {
		return nil // if all directories have failed, the broker is fenced instead
	}
	records := bc.partitions.partitionUpdates(brokerEvent{removed: b.ID, added: -1, unclean: -1}, func(p *meta.Partition) bool {
		dir, known := p.Dir(b.ID)
		return known && slices.Contains(p.ISR, b.ID) && slices.Contains(offline, dir)
	})
	return append(records, meta.Record{Version: meta.BrokerRegistrationChangeVersion(bc.image.MetadataVersion()),
		Body: &meta.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: online}})
}

func allOffline(b *meta.Broker, offline []meta.UUID) bool {
	return len(b.LogDirs) > 0 && !slices.ContainsFunc(b.LogDirs, func(d meta.UUID) bool { return !slices.Contains(offline, d) })
}

// cordonDirs returns the records that store dirs, the cordoned directories that b reported in a heartbeat
// (KIP-1066).
func (bc *brokerControl) cordonDirs(b *meta.Broker, dirs []meta.UUID) []meta.Record {
	level := bc.image.MetadataVersion()
	if dirs == nil || level < meta.MetadataVersion43IV0 {
		return nil
	}
	if old := b.CordonedLogDirs; old != nil && containsDirs(old, dirs) && containsDirs(dirs, old) {
		return nil
	}
	change := &meta.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: slices.Clone(dirs)}
	return []meta.Record{{Version: meta.BrokerRegistrationChangeVersion(level), Body: change}}
}

// withInstanceID gives the metadata log a random ID (meta.Image.InstanceID), if the cluster uses an object
// store and the log has no ID yet. It adds the record to d, the controller's decision for a broker heartbeat.
func (bc *brokerControl) withInstanceID(d Decision, in Input) Decision {
	if bc.image.InstanceID() == "" && bc.settings.static.ObjectStore().Enabled {
		d.Records = append(d.Records, meta.InstanceIDRecord(meta.UUIDString(newID(in.Rand))))
	}
	return d
}

// withStoreUse stores a broker's report of whether it has used the object store (meta.Image.UsedStore). If the
// heartbeat r changes that value, withStoreUse adds a record to the heartbeat's decision d.
func (bc *brokerControl) withStoreUse(d Decision, r *kmsg.BrokerHeartbeatRequest) Decision {
	value := tagged.StoreUsed.Value(&r.UnknownTags)
	if len(value) != 1 || checkEpoch(bc.image, r.BrokerID, r.BrokerEpoch) != nil {
		return d
	}
	if used := value[0] == 1; used != bc.image.UsedStore(r.BrokerID) {
		d.Records = append(d.Records, meta.UsedStoreRecord(r.BrokerID, used))
	}
	return d
}
