package controllermodel

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller"
	"seedlog/node/controller/logreport"
	"seedlog/node/health/insync"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// sessionTimeout is the default of broker.session.timeout.ms.
const sessionTimeout = 9 * time.Second

// checkSessions runs after the controller's timer has fired. It checks that the controller has fenced every
// broker that sent no heartbeat for sessionTimeout, and no other broker.
func (m *machine) checkSessions(before *meta.Image) {
	for b := range m.image.Brokers() {
		n := m.nodes[b.ID]
		if !b.Fenced && m.now.Sub(max(n.heardAt, m.activatedAt)) > sessionTimeout {
			m.t.Fatalf("broker %d is not fenced after its session has ended", b.ID)
		}
		if b.Fenced && !before.Broker(b.ID).Fenced && n.refusedEpoch != b.Epoch && m.now.Sub(max(n.heardAt, m.activatedAt)) < sessionTimeout {
			m.t.Fatalf("broker %d is fenced within its session", b.ID)
		}
	}
}

// checkOutage checks what the controller tells its successor. After an outage, an active broker that it has not seen run may have stopped cleanly.
func (m *machine) checkOutage() {
	settled := m.state.OutageSettled()
	if !settled && !m.afterOutage {
		m.t.Fatalf("the controller reports an outage, but has had none")
	}
	for b := range m.image.Brokers() {
		if settled && m.afterOutage && b.Active() && !m.nodes[b.ID].watched {
			m.t.Fatalf("the outage is settled, but broker %d may have stopped during it", b.ID)
		}
	}
}

// deliverDelayed delivers a heartbeat that the network has held up since its broker had read the given offset. The broker may
// have stopped or fallen behind since, so the heartbeat must neither unfence it nor get it elected.
func (m *machine) deliverDelayed(id int32, offset int64) {
	if m.image.Broker(id).InControlledShutdown { // any heartbeat may complete that
		return
	}
	m.world.heartbeat(id, func(q *kmsg.BrokerHeartbeatRequest) {
		q.CurrentMetadataOffset = offset
		if m.reports {
			logreport.Attach(q, nil)
		}
	})
	if m.written > 0 {
		m.t.Fatalf("a delayed heartbeat of broker %d writes %d records", id, m.written)
	}
}

// stall lets the controller hang for as long as an outage. The heartbeat that it reads first may be as old as the stall, although
// no metadata has been written since.
func (m *machine) stall() {
	m.state.NoteStall(m.now)
	m.afterOutage = true
	for id := int32(1); id <= brokers; id++ {
		m.nodes[id].established = false
		m.nodes[id].watched = false
	}
	if b := m.image.Broker(m.broker()); b != nil && b.Active() {
		m.deliverDelayed(b.ID, m.image.Offset)
		m.nodes[b.ID].heardAt = m.now
	}

	m.now = m.now.Add(m.static.OutageTime())
	m.expire()
}

// staleHeartbeat checks how the controller handles a heartbeat with an earlier broker epoch, and one from a
// broker that has not yet read its own registration in the metadata log.
func (m *machine) staleHeartbeat() {
	b := m.image.Broker(m.broker())
	if b == nil {
		return
	}
	from := len(m.log)
	resp := m.world.heartbeat(b.ID, func(q *kmsg.BrokerHeartbeatRequest) { q.BrokerEpoch-- })
	if resp.ErrorCode != kerr.StaleBrokerEpoch.Code || len(m.log) > from {
		m.t.Fatalf("a heartbeat with an earlier broker epoch gets error %d and writes %d records", resp.ErrorCode, len(m.log)-from)
	}
	behind := func(q *kmsg.BrokerHeartbeatRequest) { q.CurrentMetadataOffset = b.Epoch - 1 }
	if b.Fenced && m.nodes[b.ID].running && !m.heartbeat(b.ID, behind).IsFenced {
		m.t.Fatalf("broker %d is unfenced before it has read its registration", b.ID)
	}
}

// allocateProducerIDs requests a block of producer IDs. It checks that the request succeeds only with the
// current broker epoch, and that blocks never overlap.
func (m *machine) allocateProducerIDs() {
	b := m.image.Broker(m.broker())
	if b == nil {
		return
	}
	behind := model.Range[int64](m.t, "epochs behind", 0, 1)
	r := m.ask(&kmsg.AllocateProducerIDsRequest{BrokerID: b.ID, BrokerEpoch: b.Epoch - behind}).(*kmsg.AllocateProducerIDsResponse)
	if (r.ErrorCode == 0) != (behind == 0) || (r.ErrorCode == 0 && r.ProducerIDStart < m.nextProducerID) {
		m.t.Fatalf("AllocateProducerIds gets %+v; the ids below %d are taken", *r, m.nextProducerID)
	}
	if r.ErrorCode == 0 {
		m.nextProducerID = r.ProducerIDStart + int64(r.ProducerIDLen)
	}
}

// registerClone tries to register a second process with the ID of a broker that has just sent a heartbeat. The
// controller must reject it as a duplicate.
func (m *machine) registerClone() {
	id := m.broker()
	if !m.nodes[id].running || !m.active(id) || m.heartbeat(id, nil).IsFenced {
		return
	}
	req := registration(id, m.nodes[id].incarnation+100, -1, "")
	req.LogDirs = []meta.UUID{{8, byte(id)}}
	if code := m.do(req).(*kmsg.BrokerRegistrationResponse).ErrorCode; code != kerr.DuplicateBrokerRegistration.Code {
		m.t.Fatalf("a second broker %d gets error %d", id, code)
	}
}

// registerInvalid registers a new broker whose log directories are missing, reserved, listed twice or another
// broker's (KIP-858).
func (m *machine) registerInvalid() {
	req := registration(brokers+1, 1, -1, "")
	own := meta.UUID{8}
	if b := m.image.Broker(m.broker()); b != nil {
		req.LogDirs = model.Pick(m.t, "directories", [][]meta.UUID{nil, {own, meta.DirLost}, {own, own}, {own, b.LogDirs[0]}})
		m.expectCode(m.do(req).(*kmsg.BrokerRegistrationResponse).ErrorCode, kerr.InvalidRegistration)
	}
}

// registerUnsupported registers a new broker whose build is too old or too new for the finalized metadata.version
// (KIP-778).
func (m *machine) registerUnsupported() {
	req := registration(brokers+1, 1, -1, "")
	req.LogDirs = []meta.UUID{{8}}
	f := &req.Features[slices.IndexFunc(req.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool { return f.Name == meta.MetadataVersionFeature })]
	level := m.image.MetadataVersion() + model.Pick(m.t, "levels ahead", []int16{-1, 1})
	f.MinSupportedVersion, f.MaxSupportedVersion = level, level
	m.expectCode(m.do(req).(*kmsg.BrokerRegistrationResponse).ErrorCode, kerr.UnsupportedVersion)
}

// registerLate delivers the registration of a dead process, which was sent before the current one. It must not replace
// the current one, even after that one's session has ended.
func (m *machine) registerLate() {
	if b := m.image.Broker(m.broker()); b != nil {
		req := registration(b.ID, m.nodes[b.ID].incarnation+100, -1, "")
		req.LogDirs = m.nodes[b.ID].dirs
		controller.SetPredecessor(req, b.Epoch-1)
		m.expectCode(m.do(req).(*kmsg.BrokerRegistrationResponse).ErrorCode, kerr.DuplicateBrokerRegistration)
	}
}

// checkCleanRestart runs after the given broker has registered after a clean shutdown. It has lost no records, so it
// must stay in the ELR of each partition whose directory it still has (KIP-966).
func (m *machine) checkCleanRestart(id int32, before *meta.Image) {
	for t := range before.Topics() {
		for i, was := range t.Partitions {
			if p := m.image.Partition(t.ID, int32(i)); slices.Contains(was.ELR, id) && m.dirOnline(was, id) && !slices.Contains(p.ELR, id) {
				m.t.Fatalf("broker %d returns from a clean shutdown, but leaves the ELR of %s-%d: %+v", id, t.Name, i, *p)
			}
		}
	}
}

// coldStart stops all brokers after the quorum, so that the metadata still lists them as running, and starts them in any
// order. Each partition whose leader was intact must get that leader back, because its log is the longest.
func (m *machine) coldStart() {
	for id := int32(1); id <= brokers; id++ {
		if n := m.nodes[id]; !m.reports || !n.running || !m.registered(id) {
			return
		}
	}
	before := m.image
	for id := int32(1); id <= brokers; id++ {
		m.nodes[id].running = false
	}
	m.failover()

	for _, i := range m.t.Rand.Perm(brokers) {
		if m.t.OneIn(3, "late start") {
			m.now = m.now.Add(sessionTimeout)
			for id := int32(1); id <= brokers; id++ {
				if m.nodes[id].running {
					m.heartbeat(id, nil)
				}
			}
			m.expire()
		}
		id := int32(i + 1)
		m.boot(id, before.Broker(id).Epoch)
		m.heartbeat(id, nil)
	}

	for t := range before.Topics() {
		for i, was := range t.Partitions {
			intact := was.Leader >= 0 && m.serves(was, was.Leader) && was.LeaderRecoveryState == 0 && !reassigning(was)
			if p := m.image.Partition(t.ID, int32(i)); intact && !m.uncleanElection(t.Name) && p.Leader != was.Leader {
				m.t.Fatalf("a clean restart of the cluster changes the leader of %s-%d: %+v after %+v", t.Name, i, *p, *was)
			}
		}
	}
}

// checkOldDisk runs after the given broker has registered with an outdated disk, a copy from an earlier clean
// shutdown. In a partition where that broker was the only ISR or ELR member, any other replica might now have
// more records. Those replicas must therefore all be in LastKnownELR, so that the election compares their
// logs.
func (m *machine) checkOldDisk(id int32, before *meta.Image) {
	for t := range before.Topics() {
		for i, was := range t.Partitions {
			eligible := slices.Concat(was.ISR, was.ELR)
			if !m.elrEnabled() || m.uncleanElection(t.Name) || !slices.Equal(eligible, []int32{id}) || len(without(was.LastKnownELR, id)) > 0 {
				continue
			}
			if p := m.image.Partition(t.ID, int32(i)); !containsAll(p.LastKnownELR, without(p.Replicas, id)) {
				m.t.Fatalf("broker %d returns with an old disk, but %s-%d does not wait for all replicas: %+v", id, t.Name, i, *p)
			}
		}
	}
}

// refuseConnection reports that a broker's port is closed. A dead process must be fenced at once. A report that is
// older than a heartbeat, or concerns an earlier process, must fence nobody.
func (m *machine) refuseConnection() {
	b := m.image.Broker(m.broker())
	if b == nil {
		return
	}
	n := m.nodes[b.ID]
	r := controller.Refusal{Broker: b.ID, Epoch: b.Epoch, Since: m.now}
	m.now = m.now.Add(time.Millisecond)
	switch {
	case m.t.OneIn(3, "earlier process"):
		r.Epoch--
	case n.running:
		m.heartbeat(b.ID, nil)
	default:
		n.refusedEpoch = b.Epoch
		n.watched = true
	}
	m.state.BrokerRefused(r, m.now)
	m.expire()
	if n.refusedEpoch == b.Epoch && !m.image.Broker(b.ID).Fenced {
		m.t.Fatalf("the dead broker %d is not fenced", b.ID)
	}
}

// readiness checks when broker 1 counts as caught up after a change of its registration. It waits for each replica
// that it had then, until the replica is in sync once. It does not wait for a partition that has no leader, or to
// which it is being added.
type readiness struct {
	*world
	tracker *insync.Replicas
	awaited []partitionKey
}

func (r *readiness) check(d *meta.Delta) {
	if slices.Contains(d.Brokers, 1) {
		r.awaited = nil
		for t := range r.image.Topics() {
			for id := range t.Partitions {
				r.awaited = append(r.awaited, partitionKey{t.ID, int32(id)})
			}
		}
	}
	want := 0
	r.awaited = slices.DeleteFunc(r.awaited, func(k partitionKey) bool {
		p := r.image.Partition(k.topic, k.id)
		done := p == nil || !slices.Contains(p.Replicas, 1) || (p.Leader >= 0 && slices.Contains(p.ISR, 1))
		if !done && p.Leader >= 0 && slices.Contains(origin(p), 1) {
			want++
		}
		return done
	})
	if got := r.tracker.Apply(d); got.Replicas != want || (got.Check() == nil) != (want == 0) {
		r.t.Fatalf("broker 1 waits for %+v, want %d replicas", got, want)
	}
}
