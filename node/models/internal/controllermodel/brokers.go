package controllermodel

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
		if b.Fenced && !before.Broker(b.ID).Fenced && m.now.Sub(max(n.heardAt, m.activatedAt)) < sessionTimeout {
			m.t.Fatalf("broker %d is fenced within its session", b.ID)
		}
	}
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
	if (r.ErrorCode == 0) != (behind == 0) || r.ErrorCode == 0 && r.ProducerIDStart < m.nextProducerID {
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
