package controller

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/controller/handover"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/node/tagged"
)

// sessionTable owns the sessions of the brokers. The other parts of the controller ask it what the heartbeats have told about a
// broker: whether it runs, how far it has read the metadata, and which failures it has.
type sessionTable struct {
	image  *meta.Image
	static *config.Config // the settings of this process

	byBroker map[int32]*session
	// minISRSetAt is the offset of the last record that may have raised a min.insync.replicas.
	minISRSetAt int64
	// afterOutage is set if this controller began after an outage of the quorum, or has hung for as long; see [State.NoteOutage].
	afterOutage bool
	// backlogUntil is until when a heartbeat may be from before a stall of this controller; see [State.NoteStall].
	backlogUntil clock.Instant
}

// session is what the active controller knows of a broker besides its registration. Sessions are not
// replicated: a new controller starts a fresh session for every broker.
type session struct {
	epoch int64
	// until is when the session expires and the broker is fenced, unless a heartbeat arrives first.
	until clock.Instant
	// heard is set once the broker's current process has registered with this controller, or sent it a current heartbeat.
	heard bool
	// inService is set if the broker's absence would be a failure: this controller has seen the process run unfenced or
	// die, and the process has not asked to stop. See coldstart.go.
	inService bool
	// established is set if the broker's last heartbeat has said that it waits for no last leaders.
	established bool
	// offset is the metadata offset in the broker's last heartbeat.
	offset int64
	// shutdownOffset is the metadata offset that every active broker must reach before this broker may stop. It is
	// -1 outside controlled shutdown.
	shutdownOffset int64
	// mustRead is the metadata offset that a heartbeat must have reached to count as current, because the network can deliver
	// one long after its broker has given it up. That is the broker's latest registration, the expiry of its session, or the end
	// of an outage of the quorum. A process that registers again writes a new record, but keeps its epoch.
	mustRead int64
	// Before the time trustedUntil, a report that the broker's port refuses connections (State.BrokerRefused) does
	// not end the session.
	trustedUntil clock.Instant
	// logs holds what the broker has reported about its logs of leaderless partitions; see recovery.go. noReports
	// is set if the broker cannot send such reports, because it runs Kafka.
	logs      map[logKey]reportedLog
	noReports bool
	// impairment is the partial failures, such as a stalled disk, that the broker reported in its last heartbeat.
	// That heartbeat came at heartbeatAt.
	impairment                       partition.Impairment
	heartbeatAt, impairmentChangedAt clock.Instant
	// resumedAt is when the broker resumed heartbeats after a gap in which others reported it as unreachable.
	resumedAt clock.Instant
	// handOver is the report in the broker's last heartbeat. ignoresNotices is set if that heartbeat had none.
	handOver       handover.Report
	ignoresNotices bool
	// unfit has the full directories and damaged logs in the broker's last heartbeat.
	unfit handover.Unfit
	// troubled is set if the process has been full, stalled, unreachable or silent since the last periodic pass of the
	// leaderBalancer.
	troubled bool
}

// caughtUp reports whether a broker at this metadata offset has read all that it must, to be unfenced.
func (x *session) caughtUp(b *meta.Broker, offset int64) bool {
	return offset >= max(b.Epoch, x.mustRead)
}

// at returns a copy of st that reads the given image. Both have the same sessions.
func (st *sessionTable) at(image *meta.Image) *sessionTable {
	next := *st
	next.image = image
	return &next
}

// start gives every registered broker a fresh session, so that each has a whole session timeout to find this controller.
func (st *sessionTable) start(now clock.Instant) {
	st.byBroker = make(map[int32]*session)
	st.afterOutage = false
	for b := range st.image.Brokers() {
		x := st.open(b.ID, b.Epoch)
		x.until = now.Add(st.timeout())
		if b.InControlledShutdown { // an earlier controller has moved b's leaderships away, with records at or below st.image.Offset
			x.shutdownOffset = st.image.Offset
		}
	}
	st.minISRSetAt = st.image.Offset
}

// of returns a broker's session, or nil.
func (st *sessionTable) of(broker int32) *session { return st.byBroker[broker] }

// open replaces a broker's session by a new one for the given broker epoch.
func (st *sessionTable) open(broker int32, epoch int64) *session {
	x := &session{epoch: epoch, offset: -1, shutdownOffset: -1, mustRead: epoch}
	st.byBroker[broker] = x
	return x
}

func (st *sessionTable) remove(broker int32) { delete(st.byBroker, broker) }

func (st *sessionTable) timeout() time.Duration {
	return time.Duration(st.static.BrokerSessionTimeoutMs) * time.Millisecond
}

// renew extends a broker's session after a heartbeat.
func (st *sessionTable) renew(b *meta.Broker, r *kmsg.BrokerHeartbeatRequest, now clock.Instant) *session {
	x := st.byBroker[b.ID]
	if x == nil || x.epoch != b.Epoch {
		x = st.open(b.ID, b.Epoch)
	}
	x.until = now.Add(st.timeout())
	x.offset = r.CurrentMetadataOffset
	report, listens := handover.DecodeReport(r)
	x.handOver = report
	x.ignoresNotices = !listens
	return x
}

// alive reports whether old, the registered incarnation of a broker, may still be running, which blocks the
// new registration r. It assumes so while old's session has not expired, with two exceptions:
//
// First, old is in controlled shutdown.
//
// Second, this controller has not seen old run since it began or hung, and r has old's address and one of its log directories. The
// directory lock then proves that the old process is gone. This lets a single node restart without waiting for
// its old session to expire.
func (st *sessionTable) alive(old *meta.Broker, r *kmsg.BrokerRegistrationRequest, now clock.Instant) bool {
	x := st.byBroker[old.ID]
	// If the epochs differ, the session x already belongs to the new incarnation.
	inSession := x != nil && x.epoch == old.Epoch && now < x.until
	if !inSession || old.Fenced || old.InControlledShutdown {
		return false
	}
	holds := slices.ContainsFunc(r.LogDirs, func(d meta.UUID) bool { return slices.Contains(old.LogDirs, d) })
	sameAddress := slices.EqualFunc(r.Listeners, old.Endpoints, func(l kmsg.BrokerRegistrationRequestListener, e meta.Endpoint) bool {
		return l.Host == e.Host && l.Port == e.Port
	})
	mayBeCopy := !sameAddress && old.ID != st.static.NodeID
	return (x.heard && x.inService) || !holds || mayBeCopy
}

// lowestActiveOffset returns the lowest metadata offset that an active broker has reported.
func (st *sessionTable) lowestActiveOffset() int64 {
	lowest := int64(math.MaxInt64)
	for b := range st.image.Brokers() {
		if x := st.byBroker[b.ID]; b.Active() && x != nil {
			lowest = min(lowest, x.offset)
		}
	}
	return lowest
}

// mayHaveStaleMinISR reports whether the broker may not have read the latest change of min.insync.replicas. A
// new controller assumes so until the broker's first heartbeat.
//
// A leader that has not read an increase would advance the high watermark with an ISR that is too small, and so commit
// records that the ELR lacks. The controller therefore rejects a proposal of such an ISR until the leader is known to
// have read the setting, and the leader retries. A leader that learns of such an ISR from the metadata log needs no
// such check, because the setting precedes that ISR in the log.
func (st *sessionTable) mayHaveStaleMinISR(broker int32) bool {
	x := st.byBroker[broker]
	return x == nil || x.offset < st.minISRSetAt
}

// noteMinISR notes that the record at the given offset may raise a min.insync.replicas.
func (st *sessionTable) noteMinISR(offset int64) { st.minISRSetAt = offset }

// notingMinISR returns d, and notes whether it may raise a min.insync.replicas; see [sessionTable.mayHaveStaleMinISR].
func (st *sessionTable) notingMinISR(d Decision, in Input) Decision {
	for i, r := range d.Records {
		if c, ok := r.Body.(*meta.ConfigRecord); ok && c.Name == minISRName {
			st.noteMinISR(in.NextOffset + int64(i))
		}
	}
	return d
}

// awaitsLastLeaders reports whether a broker waits for last leaders. A broker that this controller has not heard from may be down
// or may have just restarted, so it waits until its first heartbeat tells.
func (st *sessionTable) awaitsLastLeaders(broker int32) bool {
	x := st.byBroker[broker]
	return x != nil && !x.established
}

// mayHaveStoppedCleanly reports whether a broker's absence may be planned. It is false if the broker has failed during
// this controller's term.
func (st *sessionTable) mayHaveStoppedCleanly(broker int32) bool {
	x := st.byBroker[broker]
	return x != nil && !x.inService
}

// isCurrent reports whether a heartbeat cannot be from before the broker's last absence, or before a stall of this controller.
func (st *sessionTable) isCurrent(x *session, r *kmsg.BrokerHeartbeatRequest, now clock.Instant) bool {
	return x.caughtUp(st.image.Broker(r.BrokerID), r.CurrentMetadataOffset) && now >= st.backlogUntil
}

// noteRestart records what a heartbeat, which causes the transition v, tells about the broker's start or stop. It reports
// whether the broker has just ceased to wait for last leaders.
func (st *sessionTable) noteRestart(b *meta.Broker, r *kmsg.BrokerHeartbeatRequest, v transition, now clock.Instant) (waitEnded bool) {
	x := st.byBroker[b.ID]
	waits := tagged.AwaitsLastLeaders.In(&r.UnknownTags)
	x.inService = x.inService && !r.WantShutdown
	x.established = x.established && !waits
	if !st.isCurrent(x, r, now) {
		return false // it proves neither that the broker still runs, nor that it has stayed in touch
	}

	x.heard = true
	if !r.WantShutdown && (v == becomesUnfenced || v == staysUnfenced) {
		x.inService = true
	}
	waitEnded = !x.established && !waits
	x.established = !waits
	return waitEnded
}

// sendsNoReports reports whether a broker does not report its logs to the controller, because it runs Kafka.
func (st *sessionTable) sendsNoReports(broker int32) bool {
	x := st.byBroker[broker]
	return x != nil && x.noReports
}

// handOverReport implements handover.Reports. A new controller assumes that a broker listens until its first heartbeat
// says otherwise.
func (st *sessionTable) handOverReport(broker int32) (r handover.Report, listens bool) {
	x := st.byBroker[broker]
	if x == nil || !isActive(st.image, broker) {
		return handover.Report{}, false
	}
	return x.handOver, !x.ignoresNotices
}
