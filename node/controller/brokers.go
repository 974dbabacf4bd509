package controller

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/meta"
	"seedlog/node/tagged"
)

// brokerControl decides the registrations of brokers, and moves each broker between its states; see heartbeat.go. It keeps the
// sessions up to date, and has the partitions follow each change of state.
type brokerControl struct {
	image      *meta.Image
	settings   *clusterSettings
	sessions   *sessionTable
	partitions *partitionControl
	// A registration or a heartbeat may make their elections due.
	elections *electionTimers
	balancer  *leaderBalancer

	clusterID string
	// departedAt is the offset of the last record that may have taken a stopping broker out of its ISRs.
	departedAt int64
}

// after returns bc as it will be once records are replayed, for decisions that take several steps.
// The result must not schedule elections, because the timers still read the present image.
func (bc *brokerControl) after(records []meta.Record) *brokerControl {
	if len(records) == 0 {
		return bc
	}
	next := *bc
	next.image = mustApply(bc.image, records)
	next.settings = bc.settings.at(next.image)
	next.sessions = bc.sessions.at(next.image)
	next.partitions = bc.partitions.at(next.image)
	return &next
}

// start begins a term as the active controller.
func (bc *brokerControl) start(now clock.Instant) {
	bc.sessions.start(now)
	bc.departedAt = bc.image.Offset
}

// expire fences a broker whose session has expired, if there is one. It returns the records, and the time at which to call it again.
func (bc *brokerControl) expire(now clock.Instant) (records []meta.Record, next clock.Instant) {
	next = clock.Never
	for b := range bc.image.Brokers() {
		x := bc.sessions.of(b.ID)
		if x == nil || b.Fenced {
			continue
		}
		if now < x.until {
			next = min(next, x.until)
			continue
		}
		x.shutdownOffset = -1
		x.troubled = true
		x.mustRead = bc.image.Offset + 1

		// After a restart of the whole cluster, the broker's followers may be down too. Fencing it first would elect
		// one of them. When the broker returned, it would have to give up the last records that it acknowledged with acks=1.
		records = bc.partitions.dissolveStaleISRs(b.ID, inISR(b.ID))
		return append(records, bc.after(records).fence(b)...), now // one broker per call, so that the next decision sees these records
	}
	return nil, next
}

// registerBroker registers a broker. A new incarnation, that is, a newly started process, gets the offset of
// its registration record as its broker epoch.
func (bc *brokerControl) registerBroker(r *kmsg.BrokerRegistrationRequest, in Input) Decision {
	resp := r.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	resp.BrokerEpoch = -1
	if err := bc.checkRegistration(r, in.Now); err != nil {
		resp.ErrorCode = err.code
		return Decision{Response: resp}
	}

	old := bc.image.Broker(r.BrokerID)
	// This may be a late request of a process that has died since. Accepting it would replace the registration of that
	// process's successor, and would count as an unclean stop of the successor.
	if old != nil && old.IncarnationID != r.IncarnationID && !isSuccessor(r, old) {
		resp.ErrorCode = kerr.DuplicateBrokerRegistration.Code
		resp.BrokerEpoch = old.Epoch
		return Decision{Response: resp}
	}

	record := &meta.RegisterBrokerRecord{BrokerID: r.BrokerID, IncarnationID: r.IncarnationID, Rack: r.Rack, LogDirs: slices.Clone(r.LogDirs), Fenced: true}
	for _, l := range r.Listeners {
		record.Endpoints = append(record.Endpoints, meta.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range r.Features {
		record.Features = append(record.Features, meta.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	if meta.Levels(record.Features).OfUnsupportedRelease() {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return Decision{Response: resp, Event: releaseRefused{r.BrokerID}}
	}
	if bc.settings.lacksTiering(record.Features) || lacksMirrors(bc.image, record.Features) {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return Decision{Response: resp}
	}

	var records []meta.Record
	x := bc.sessions.of(r.BrokerID)
	if old != nil && old.IncarnationID == r.IncarnationID {
		record.BrokerEpoch = old.Epoch
		record.Fenced = old.Fenced
		record.InControlledShutdown = old.InControlledShutdown
	} else {
		// The stop was clean only if the broker names the epoch of its last registration, which it takes from its clean
		// shutdown marker. A crash that passed for a clean stop could get an incomplete log elected. A clean stop that
		// passed for a crash would cost a complete replica its place in the ELR. [change.elect] has the overview.
		outdated := bc.sessions.outdatedDisk(r)
		cleanly := old != nil && old.Epoch == r.PreviousBrokerEpoch && !outdated
		bc.balancer.noteStart(r.BrokerID, old != nil && !cleanly, in.Now)
		records = bc.partitions.stopped(r, cleanly)

		// An old copy of a disk may lack any number of records, unlike a log after a crash. If the broker were elected
		// before the other replicas have reported, they would truncate committed records to match it.
		if outdated {
			records = append(records, bc.partitions.after(records).awaitAllReplicas(r.BrokerID, bc.image)...)
		}
		records = append(records, bc.settings.adoptMinISR(r)...)
		record.BrokerEpoch = in.NextOffset + int64(len(records))
		x = nil
	}

	if x == nil {
		x = bc.sessions.open(r.BrokerID, record.BrokerEpoch)
	}
	x.heard = true
	x.until = in.Now.Add(bc.sessions.timeout())
	x.mustRead = in.NextOffset + int64(len(records))
	records = append(records, meta.Record{Version: meta.RegisterBrokerVersion(bc.image.MetadataVersion()), Body: record})
	resp.BrokerEpoch = record.BrokerEpoch
	return Decision{Records: records, Response: resp}
}

func (bc *brokerControl) checkRegistration(r *kmsg.BrokerRegistrationRequest, now clock.Instant) *apiError {
	if r.ClusterID != bc.clusterID {
		return failf(kerr.InconsistentClusterID, "")
	}
	old := bc.image.Broker(r.BrokerID)
	if old != nil && old.IncarnationID != r.IncarnationID && bc.sessions.alive(old, r, now) {
		return failf(kerr.DuplicateBrokerRegistration, "")
	}
	if r.IsMigratingZkBroker {
		return failf(kerr.BrokerIDNotRegistered, "")
	}
	return cmp.Or(bc.checkDirectories(r), bc.checkFeatures(r))
}

func (bc *brokerControl) checkDirectories(r *kmsg.BrokerRegistrationRequest) *apiError {
	if len(r.LogDirs) == 0 {
		return failf(kerr.InvalidRegistration, "")
	}
	for i, d := range r.LogDirs {
		if meta.ReservedUUID(d) || slices.Contains(r.LogDirs[:i], d) {
			return failf(kerr.InvalidRegistration, "")
		}
	}
	for b := range bc.image.Brokers() {
		for _, d := range b.LogDirs {
			if b.ID != r.BrokerID && slices.Contains(r.LogDirs, d) {
				return failf(kerr.InvalidRegistration, "")
			}
		}
	}
	return nil
}

// checkFeatures rejects a registration unless the broker supports the finalized level of every feature.
func (bc *brokerControl) checkFeatures(r *kmsg.BrokerRegistrationRequest) *apiError {
	for name, level := range bc.image.Features() {
		ok := false
		for _, f := range r.Features {
			inRange := f.MinSupportedVersion <= level && level <= f.MaxSupportedVersion
			ok = ok || (f.Name == name && inRange)
		}
		if !ok {
			return failf(kerr.UnsupportedVersion, "")
		}
	}
	return nil
}

func (bc *brokerControl) unregisterBroker(r *kmsg.UnregisterBrokerRequest) Decision {
	resp := r.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	b := bc.image.Broker(r.BrokerID)
	if b == nil {
		err := failf(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", r.BrokerID)
		resp.ErrorCode, resp.ErrorMessage = err.code, err.message()
		return Decision{Response: resp}
	}
	bc.sessions.remove(b.ID) // first, so that no election waits for the broker
	bc.balancer.forget(b.ID)
	records := bc.partitions.partitionUpdates(brokerEvent{removed: b.ID, added: -1, unclean: b.ID}, func(p *meta.Partition) bool {
		return slices.Contains(p.ISR, b.ID) || slices.Contains(p.ELR, b.ID)
	})
	records = append(records, meta.Record{Body: &meta.UnregisterBrokerRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch}})
	return Decision{Records: records, Response: resp}
}

// SetPredecessor makes r conditional: it may replace only the registration with the given broker epoch. If the
// current registration has a different epoch, but could otherwise be replaced, the response is
// DUPLICATE_BROKER_REGISTRATION and carries the current epoch.
func SetPredecessor(r *kmsg.BrokerRegistrationRequest, epoch int64) {
	tagged.Predecessor.Set(&r.UnknownTags, binary.BigEndian.AppendUint64(nil, uint64(epoch)))
}

// isSuccessor reports whether r's predecessor equals old.Epoch, which proves that r was sent after that
// registration. The proof is needed because a dead process's request may arrive late, and incarnation IDs do
// not tell which process is newer. The result is also true for a request without the tag, such as Kafka's.
func isSuccessor(r *kmsg.BrokerRegistrationRequest, old *meta.Broker) bool {
	value, ok := tagged.Predecessor.Get(&r.UnknownTags)
	return !ok || bytes.Equal(value, binary.BigEndian.AppendUint64(nil, uint64(old.Epoch)))
}

// producerIDBlock is how many producer ids a broker is given at once.
const producerIDBlock = 1000

// allocateProducerIDs gives a broker the next block of producerIDBlock unused producer ids.
func (bc *brokerControl) allocateProducerIDs(r *kmsg.AllocateProducerIDsRequest) Decision {
	resp := r.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
	if err := checkEpoch(bc.image, r.BrokerID, r.BrokerEpoch); err != nil {
		resp.ErrorCode = err.code
		return Decision{Response: resp}
	}
	first := bc.image.NextProducerID()
	if first > math.MaxInt64-producerIDBlock {
		resp.ErrorCode = kerr.UnknownServerError.Code
		return Decision{Response: resp}
	}
	resp.ProducerIDStart = first
	resp.ProducerIDLen = producerIDBlock
	record := &meta.ProducerIdsRecord{BrokerID: r.BrokerID, BrokerEpoch: r.BrokerEpoch, NextProducerID: first + producerIDBlock}
	return Decision{Records: []meta.Record{{Body: record}}, Response: resp}
}
