package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller/logreport"
	"seedlog/node/meta"
)

// This file decides what the end of a broker's process means for its replicas. [change.elect] has the overview.

// stopped returns the partition changes that follow from the end of a broker's previous process. After an
// unclean stop the broker's replicas may have lost acknowledged records, so they are no longer eligible to
// lead. The same applies to replicas in a directory that the new registration lacks.
func (pc *partitionControl) stopped(r *kmsg.BrokerRegistrationRequest, cleanly bool) []meta.Record {
	id := r.BrokerID
	hasLog := func(p *meta.Partition) bool {
		dir, _ := p.Dir(id)
		return meta.HasDir(r.LogDirs, dir)
	}
	intact := func(p *meta.Partition) bool { return cleanly && hasLog(p) }

	// Without the ELR feature, the leader would stay as the only member of the ISR, which it must not do after a crash.
	mayLeadAgain := func(p *meta.Partition) bool { return intact(p) || (hasLog(p) && pc.settings.elrEnabled()) }
	if dissolved := pc.dissolveStaleISRs(id, mayLeadAgain); len(dissolved) > 0 {
		return append(dissolved, pc.after(dissolved).stopped(r, cleanly)...)
	}

	// Without the ELR, the last member stays in the ISR even after a crash. Unless it is marked as in doubt, it is
	// elected again, and the complete replicas truncate whatever it has lost.
	if !pc.settings.elrEnabled() {
		return append(pc.doubtLastMember(id, intact), pc.partitionUpdates(brokerEvent{removed: id, added: -1, unclean: -1}, inISR(id))...)
	}
	records := pc.partitionUpdates(brokerEvent{removed: id, added: -1, unclean: -1}, func(p *meta.Partition) bool {
		return intact(p) && slices.Contains(p.ISR, id)
	})
	return append(records, pc.partitionUpdates(brokerEvent{removed: -1, added: -1, unclean: id}, func(p *meta.Partition) bool {
		return !intact(p) && (slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id))
	})...)
}

// doubtLastMember returns the records that mark each replicated partition whose only ISR member is the given
// broker, unless intact(p) is true.
//
// Without the ELR feature, the last member of an ISR stays in it, even after an unclean stop. Kafka elects it
// again, and the other replicas then truncate whatever it has lost. Seedlog instead marks the partition as
// RECOVERING, and compares the logs. The member takes the place of the last known ELR.
//
// The metadata does not say which replicas were in sync before it, so the election needs the report of every
// replica, unless min.insync.replicas is 1. A controller that ignores the mark elects the member, as Kafka does.
func (pc *partitionControl) doubtLastMember(broker int32, intact func(*meta.Partition) bool) (records []meta.Record) {
	for t := range pc.image.Topics() {
		for id, p := range t.Partitions {
			isLastMember := len(p.Replicas) > 1 && slices.Equal(p.ISR, []int32{broker})
			if isLastMember && p.LeaderRecoveryState == 0 && !intact(p) {
				r := meta.NewPartitionChange(t.ID, int32(id))
				r.LeaderRecoveryState = 1
				records = append(records, partitionRecord(pc.image, r))
			}
		}
	}
	return records
}

// lastMemberInDoubt reports whether p has no leader, and its only ISR member may lack committed records.
func lastMemberInDoubt(p *meta.Partition) bool {
	return p.Leader < 0 && p.LeaderRecoveryState == 1 && len(p.ISR) == 1 && len(p.Replicas) > 1
}

// lastComplete returns the replicas that are known to have had all committed records until they stopped
// uncleanly, with the last leader first.
func lastComplete(p *meta.Partition) []int32 {
	if lastMemberInDoubt(p) {
		return p.ISR
	}
	return p.LastKnownELR
}

// A crash loses only a replica's last records, but a disk restored from an old copy may lack any number of
// records. Even a replica that left the ISR long ago may have a longer log than the restored replica. So after
// such a restore, a leader election waits to compare the logs of all replicas.

// outdatedDisk reports whether a registering broker's disk looks restored from an old copy. Either its clean
// shutdown marker is from before the broker's last registration, or its metadata log lacks records that the
// broker had already read.
func (st *sessionTable) outdatedDisk(r *kmsg.BrokerRegistrationRequest) bool {
	old := st.image.Broker(r.BrokerID)
	if old == nil {
		return false
	}
	read := old.Epoch
	if x := st.byBroker[old.ID]; x != nil && x.epoch == old.Epoch {
		read = max(read, x.offset)
	}
	end, known := logreport.MetadataEnd(r)
	if old.Epoch == r.PreviousBrokerEpoch {
		// A current clean shutdown marker does not prove that the disk is current: the marker is a hidden file, and
		// may survive when a backup is restored over the directory. So check the metadata log too. An empty metadata
		// log is ignored: it was replaced separately, which proves nothing about the other logs.
		return known && end > 0 && end <= read
	}
	return r.PreviousBrokerEpoch >= 0 || (known && end <= read)
}

// awaitAllReplicas handles a broker whose disk is outdated (see outdatedDisk). For each leaderless partition
// that had the broker in its ISR or ELR, it returns a record that makes the election wait for every replica.
// The image argument is the metadata from before the broker left those sets.
func (pc *partitionControl) awaitAllReplicas(broker int32, before *meta.Image) (records []meta.Record) {
	for t := range pc.image.Topics() {
		for id, p := range t.Partitions {
			was := before.Partition(t.ID, int32(id))
			eligible := slices.Contains(was.ISR, broker) || slices.Contains(was.ELR, broker)
			if p.Leader >= 0 || len(p.Replicas) < 2 || !eligible {
				continue
			}
			r := meta.NewPartitionChange(t.ID, int32(id))
			switch {
			case !pc.settings.elrEnabled():
				r.ISR = changed(p.ISR, without(p.ISR, broker))
			case len(without(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), broker)) == 0:
				// No other replica is known to have all committed records, so the election must compare every replica.
				r.LastKnownELR = append(without(p.Replicas, broker), broker)
			}
			if !isNoOp(r) {
				records = append(records, partitionRecord(pc.image, r))
			}
		}
	}
	return records
}
