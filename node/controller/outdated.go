package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/rpc/logreport"
	"seedlog/node/meta"
)

// A crash loses only a replica's last records, but a disk restored from an old copy may lack any number of
// them. Even a replica that left the ISR long ago may then have a longer log, so the election waits for every
// replica.

// outdatedDisk reports whether a registering broker's disk looks restored from an old copy. Either its clean
// shutdown marker is from before the broker's last registration, or its metadata log lacks records that the
// broker had already read.
func (s *State) outdatedDisk(r *kmsg.BrokerRegistrationRequest) bool {
	old := s.image.Broker(r.BrokerID)
	if old == nil {
		return false
	}
	read := old.Epoch
	if x := s.sessions[old.ID]; x != nil && x.epoch == old.Epoch {
		read = max(read, x.offset)
	}
	end, known := logreport.MetadataEnd(r)
	if old.Epoch == r.PreviousBrokerEpoch {
		// A current clean shutdown marker is not enough: it is a hidden file, and may survive when a backup is
		// restored over the directory. So check the metadata log too, unless it is empty. In that case it was replaced
		// on its own, which proves nothing about the other logs.
		return known && end > 0 && end <= read
	}
	return r.PreviousBrokerEpoch >= 0 || known && end <= read
}

// awaitAllReplicas returns the records that make elections wait for every replica, in the leaderless
// partitions that relied on broker, whose disk is outdated. before is the image in which broker was still in
// their ISR or ELR.
func (s *State) awaitAllReplicas(broker int32, before *meta.Image) (records []meta.Record) {
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			was := before.Partition(t.ID, int32(id))
			eligible := slices.Contains(was.ISR, broker) || slices.Contains(was.ELR, broker)
			if p.Leader >= 0 || len(p.Replicas) < 2 || !eligible {
				continue
			}
			r := meta.NewPartitionChange(t.ID, int32(id))
			switch {
			case !s.elrEnabled():
				r.ISR = changed(p.ISR, without(p.ISR, broker))
			case len(without(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), broker)) == 0: // no other replica has all records
				r.LastKnownELR = append(without(p.Replicas, broker), broker)
			}
			if !isNoOp(r) {
				records = append(records, s.partitionRecord(r))
			}
		}
	}
	return records
}
